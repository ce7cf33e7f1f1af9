package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

var (
	wholeInclude = tlsScale{
		buyers: 5000, rate: 1200, countdown: time.Minute,
		ends: [periods]time.Duration{45 * time.Second, 75 * time.Second, 150 * time.Second},
	}
	quickInclude = tlsScale{
		buyers: 100, rate: 600, countdown: 6 * time.Second,
		ends: [periods]time.Duration{4 * time.Second, 8 * time.Second, 12 * time.Second},
	}
)

// siteOpening is an opening through one gate, and one worker of nginx with the deployment guide's limits.
type siteOpening struct {
	tlsOpening
	includes bool // nginx has the files of includeDir, instead of those of shopDir

	accepted, mostOpen int // connections to nginx
}

// showInclude plays an opening with the include and one without in each run, in alternating order. It publishes the table also if a
// check has failed, and then returns that failure.
func (c *command) showInclude(ctx context.Context, started time.Time) error {
	version, err := nginxProxy.version(ctx)
	if err != nil {
		return err
	}
	size := c.scale.include
	var with, without []*siteOpening
	for run := range c.runs {
		with = append(with, &siteOpening{tlsOpening: tlsOpening{tlsScale: size}, includes: true})
		without = append(without, &siteOpening{tlsOpening: tlsOpening{tlsScale: size}})
		order := []*siteOpening{with[run], without[run]}
		if run%2 == 1 {
			slices.Reverse(order)
		}
		for i, o := range order {
			step := fmt.Sprintf("include, opening %d of %d", 2*run+i+1, 2*c.runs)
			if err := withProgress(os.Stderr, step, func() error { return c.playSite(ctx, o) }); err != nil {
				return fmt.Errorf("%s: %w", step, err)
			}
		}
	}
	rows := includeRows(with, without)
	table := size.head("the include", "a shop with its own port") + tableRows(rows) + "\nVersions: " + version + ".\n"
	return errors.Join(c.say(placeOf("include"), started, c.runs, table), failedChecks(rows))
}

func (c *command) playSite(ctx context.Context, o *siteOpening) error {
	ports, err := daemon.FreePorts(1)
	if err != nil {
		return err
	}
	files, flags, err := o.configureSite(ports[0].Client)
	if err != nil {
		return err
	}
	return c.withSite(ctx, nginxProxy, files, flags, func(s *site) error {
		ctx, cancel := context.WithCancel(ctx)
		counted := make(chan error)
		go func() { counted <- o.countConnections(ctx, s) }() // ends at cancel
		err := o.play(ctx, c.cli, s, ports)
		cancel()
		return errors.Join(err, <-counted)
	})
}

// configureSite returns nginx's files for TLS on a port, and the gates' further flags.
func (o *siteOpening) configureSite(port int) (files configFiles, flags []string, err error) {
	var m manual
	above := m.read(shopDir, "ticketing-http.conf")
	server := m.read(shopDir, "ticketing-server.conf")
	if o.includes {
		wayBack := "127.0.0.2:" + strconv.Itoa(port)
		flags = []string{"--shop", "https://" + wayBack, "--shop-local"}
		above = m.read(includeDir, "ticketing-http.conf")
		server = "listen " + wayBack + " ssl;\n" + m.read(includeDir, "ticketing-site.conf") + "location / { proxy_pass http://127.0.0.1:8345; }\n"
	}
	const frame = `%s
server { listen 127.0.0.1:8000; location / { stub_status; } }
server { listen 127.0.0.1:%d ssl; %s%s}
`
	files = nginxWith(m.printed("nginx", "worker_connections"), fmt.Sprintf(frame, above, port, nginxTLS, server))
	return files, flags, errors.Join(m.err, addCertificate(files))
}

// countConnections reads nginx's status each second until ctx ends.
func (o *siteOpening) countConnections(ctx context.Context, s *site) error {
	const format = "Active connections: %d \nserver accepts handled requests\n %d"
	client := http.Client{Timeout: time.Minute}
	for sleep(ctx, time.Second) == nil {
		response, err := client.Get("http://" + s.proxy.Addr)
		if err != nil {
			return err
		}
		var open int
		_, err = fmt.Fscanf(response.Body, format, &open, &o.accepted)
		_, _ = io.Copy(io.Discard, response.Body) // so that the connection is reused
		_ = response.Body.Close()
		if err != nil {
			return fmt.Errorf("nginx's status: %w", err)
		}
		o.mostOpen = max(o.mostOpen, open)
	}
	return nil
}

func includeRows(with, without []*siteOpening) []openingRow {
	cell := func(runs []*siteOpening, digits int, of func(*siteOpening) float64) string {
		var values []float64
		for _, o := range runs {
			values = append(values, of(o))
		}
		return spread(values, digits)
	}
	row := func(figure string, digits int, of func(*siteOpening) float64) openingRow {
		return openingRow{figure: figure, left: cell(with, digits, of), right: cell(without, digits, of)}
	}
	count := func(figure string, of func(*siteOpening) int) openingRow {
		return row(figure, 0, func(o *siteOpening) float64 { return float64(of(o)) })
	}
	none := func(figure string, of func(*siteOpening) int) openingRow {
		r := count(figure, of)
		r.failed = slices.ContainsFunc(slices.Concat(with, without), func(o *siteOpening) bool { return of(o) > 0 })
		return r
	}
	return []openingRow{
		count("requests", func(o *siteOpening) int { return o.drills[0].Requests }),
		count("buyers who reached the shop", func(o *siteOpening) int { return o.drills[0].Shop.Loaded }),
		none("failed requests", func(o *siteOpening) int { return o.figures().failed + o.drills[0].Shop.Failed }),
		none("drills that did not pass", func(o *siteOpening) int { return o.figures().failedDrills }),
		row("nginx's CPU time, s", 1, func(o *siteOpening) float64 { return (o.readings[periods].proxyCPU - o.readings[0].proxyCPU).Seconds() }),
		row("the gate's CPU time, s", 1, func(o *siteOpening) float64 { return (o.readings[periods].gateCPU - o.readings[0].gateCPU).Seconds() }),
		count("connections that nginx accepted", func(o *siteOpening) int { return o.accepted }),
		count("the most of those that were open at once", func(o *siteOpening) int { return o.mostOpen }),
		row("p99 of polls, ms", 0, func(o *siteOpening) float64 { return o.figures().pollP99 }),
	}
}
