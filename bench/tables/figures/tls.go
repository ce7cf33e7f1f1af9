package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/rehearse"
)

const (
	// The sale has 200,000 buyers, and is scaled down to the crowd.
	exampleBuyers = 200_000
	exampleRate   = 600 // admissions per minute

	// processBuyers is the most for one drill or worker of nginx, which then need under 20,000 files.
	processBuyers = 10_000
	// tlsGrace is how long the crowd stays after the last reading.
	tlsGrace = 2 * time.Second

	certificateFile = "cert.pem"
	keyFile         = "key.pem"
	keyBits         = 2048
	nginxTLS        = "ssl_protocols TLSv1.3; ssl_certificate " + certificateFile + "; ssl_certificate_key " + keyFile + ";\n"
)

// The periods of an opening through TLS.
const (
	arrivalPeriod = iota // the countdown, but for its end
	openingPeriod        // the time around the opening, in which the crowd polls fastest
	waitPeriod
	periods
)

// tlsScale is the size and the timetable of the part tls.
type tlsScale struct {
	buyers    int
	countdown time.Duration
	ends      [periods]time.Duration
}

var (
	wholeTLS = tlsScale{buyers: 30_000, countdown: 4 * time.Minute, ends: [periods]time.Duration{3 * time.Minute, 5 * time.Minute, 7 * time.Minute}}
	quickTLS = tlsScale{buyers: 1000, countdown: 20 * time.Second, ends: [periods]time.Duration{15 * time.Second, 25 * time.Second, 45 * time.Second}}
)

// processes returns the number of drills, and of nginx's workers.
func (t tlsScale) processes() int { return (t.buyers + processBuyers - 1) / processBuyers }

// advisedConnections follows the rule of docs/LARGE-SALES.md for one worker, with two gates for the crowd.
func (t tlsScale) advisedConnections() int {
	return max((t.buyers*5/4+2*10_000)/t.processes(), 16_384)
}

func (t tlsScale) perMinute() int { return max(exampleRate*t.buyers/exampleBuyers, 1) }

// tlsOpening is one sale through nginx with TLS, whose browsers are those of `ticketing drill`.
type tlsOpening struct {
	tlsScale

	readings [periods + 1]siteReading // at the start, and at the end of each period
	drills   []rehearse.RoomOutcome
}

// showTLS plays an opening with room in nginx for every buyer's connection.
// It publishes the table also if a check has failed, and then returns that failure.
func (c *command) showTLS(ctx context.Context, started time.Time) error {
	version, err := nginxProxy.version(ctx)
	if err != nil {
		return err
	}
	o := &tlsOpening{tlsScale: c.scale.tls}
	if err := withProgress(os.Stderr, "tls", func() error { return c.playTLS(ctx, o) }); err != nil {
		return fmt.Errorf("tls: %w", err)
	}
	table := o.table() + "\nVersions: " + version + ".\n"
	return errors.Join(c.say(placeOf("tls"), started, 1, table), o.figures().check())
}

func (c *command) playTLS(ctx context.Context, o *tlsOpening) error {
	// Each drill connects to a port of its own, because the local ports limit the connections to one.
	ports, err := daemon.FreePorts(o.processes())
	if err != nil {
		return err
	}
	files, err := o.configure(ports)
	if err != nil {
		return err
	}
	return c.withSite(ctx, nginxProxy, files, nil, func(s *site) error { return o.play(ctx, c.cli, s, ports) })
}

// play runs the sale, with a drill for each port.
func (o *tlsOpening) play(ctx context.Context, cli string, s *site, ports []daemon.Ports) error {
	if err := s.announceDraw(time.Now().Add(o.countdown), o.perMinute()); err != nil {
		return err
	}
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	o.drills = make([]rehearse.RoomOutcome, len(ports))
	var drills sync.WaitGroup
	for i, port := range ports {
		drills.Go(func() { // ends with its process, which ctx kills
			if err := o.drill(ctx, cli, s, i, port.Client); err != nil {
				abort(err)
			}
		})
	}
	if err := o.watch(ctx, s); err != nil {
		abort(err)
	}
	drills.Wait()
	return context.Cause(ctx)
}

// configure returns the shipped file for nginx, with TLS on these ports.
func (o *tlsOpening) configure(ports []daemon.Ports) (configFiles, error) {
	var tls strings.Builder
	for _, port := range ports {
		fmt.Fprintf(&tls, "listen %s ssl reuseport;\n", daemon.Loopback(port.Client))
	}
	tls.WriteString(nginxTLS)
	var m manual
	server := m.change(m.read(shippedDir, "nginx.conf"), `listen 127\.0\.0\.1:8000.*\n`, "${0}"+tls.String())
	limits := m.change(m.printed("nginx", "worker_connections"), `worker_connections \d+`, fmt.Sprint("worker_connections ", o.advisedConnections()))
	files := nginxWith(fmt.Sprintf("worker_processes %d;\n%s", o.processes(), limits), server)
	return files, errors.Join(m.err, addCertificate(files))
}

// addCertificate adds a self-signed one for 127.0.0.1. Its key is RSA, which costs a server most.
func addCertificate(files configFiles) error {
	key, err := rsa.GenerateKey(rand.Reader, keyBits)
	if err != nil {
		return err
	}
	template := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return err
	}
	files[certificateFile] = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}))
	files[keyFile] = string(pem.EncodeToMemory(&pem.Block{Type: "RSA PRIVATE KEY", Bytes: x509.MarshalPKCS1PrivateKey(key)}))
	return nil
}

// drill sends the nth share of the crowd. A drill that fails is a result, unless it ends early.
func (o *tlsOpening) drill(ctx context.Context, cli string, s *site, n, port int) error {
	drill := exec.CommandContext(ctx, cli, "drill", "--keep-connections", "--enter", "--leave", "0", "--json",
		"--url", "https://"+daemon.Loopback(port)+gatePage,
		"--tls", filepath.Join(s.Dir, certificateFile),
		"--buyers", strconv.Itoa((o.buyers+n)/o.processes()),
		"--over", o.ends[arrivalPeriod].String(),
		"--duration", (o.ends[waitPeriod] + tlsGrace).String())
	var log bytes.Buffer
	drill.Stderr = &log
	drill.SysProcAttr = daemon.DieWithUs()
	report, exit := drill.Output()
	outcome := &o.drills[n]
	if err := json.Unmarshal(report, outcome); err != nil {
		return fmt.Errorf("a drill gave no report: %w: %s", errors.Join(exit, err), &log)
	}
	if outcome.Seconds < o.ends[waitPeriod].Seconds() {
		return fmt.Errorf("a drill ended early: %s", outcome.Verdict)
	}
	fmt.Fprintln(os.Stderr, outcome.Verdict)
	return nil
}

func (o *tlsOpening) watch(ctx context.Context, s *site) error {
	start := time.Now()
	for i, at := range append([]time.Duration{0}, o.ends[:]...) {
		if err := sleep(ctx, at-time.Since(start)); err != nil {
			return err
		}
		err := retry(func() (err error) { // nginx listens before it has workers
			o.readings[i], err = s.read(o.processes())
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
