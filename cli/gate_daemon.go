package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/rehearse"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/gate"
	"github.com/ticketing-go/ticketing/internal/input"
)

const (
	// longestVisit is the upper bound of MAX_RESERVATION_LEASE.
	longestVisit = 2 * time.Hour
	// daemonStartTimeout covers replaying the log of a large queue.
	daemonStartTimeout = 2 * time.Minute
	// auditDays bounds the audit log, which shares a disk with the queue.
	auditDays = 90

	// Default dashboard ports lie below the range from which Linux gives ports to connections.
	firstDashboardPort, dashboardPorts = 32000, 700
)

// ownDaemon is the ticketingd that a gate runs without --ticketing. On Linux it dies with the gate, however that ends.
type ownDaemon struct {
	api, admin string
	adminPort  int    // a free one
	program    string // as given
	options    daemon.Options
	buildDir   string
	scratch    *scratchDir     // nil with --data-dir
	process    *daemon.Process // nil before the first start
	log        *daemonLog      // of process
}

// newOwnDaemon chooses the addresses and settings. Tokens are passed in the environment.
func newOwnDaemon(f *gateFlags, clientToken, adminToken string) (*ownDaemon, error) {
	d := &ownDaemon{program: f.program}
	if f.config.Visit > longestVisit {
		return d, fmt.Errorf("--visit %v is above the server's longest lease, %v", f.config.Visit, longestVisit)
	}
	ports, err := daemon.FreePorts(1)
	if err != nil {
		return d, err
	}
	d.api = daemon.Loopback(ports[0].HTTP())
	d.admin, d.adminPort = input.Address(f.admin, -1), ports[0].Admin
	d.options.Env = []string{
		"BIND=off", "HTTP_BIND=" + d.api, "LOG_LEVEL=warn",
		"CLIENT_TOKENS=" + clientToken, "ADMIN_TOKEN=" + adminToken,
		fmt.Sprint("MAX_RESERVATION_LEASE=", math.Ceil(max(f.config.Visit, gate.DefaultVisit).Seconds())),
	}
	return d, nil
}

// dashboardPortFor derives a port from that of --listen, so that gates on one host differ. It returns 0 if that is not fixed.
func dashboardPortFor(listen string) int {
	_, text, _ := net.SplitHostPort(input.Address(listen, -1))
	port, _ := strconv.Atoi(text)
	if port <= 0 {
		return 0
	}
	return firstDashboardPort + port%dashboardPorts
}

// preferAdminPort puts the admin listener on a loopback port and returns it: wanted, unless that is 0 or stays taken.
func (d *ownDaemon) preferAdminPort(ctx context.Context, wanted int) int {
	if wanted != 0 {
		awaitPredecessor(ctx, func() bool {
			l, err := net.Listen("tcp", daemon.Loopback(wanted))
			if err != nil {
				return false
			}
			d.adminPort = wanted
			return l.Close() == nil
		})
	}
	d.admin = daemon.Loopback(d.adminPort)
	return d.adminPort
}

// useDirectory keeps the daemon's state in dataDir or, without one, in a temporary directory. After an error it stays in memory.
func (d *ownDaemon) useDirectory(dataDir string) (err error) {
	if dataDir != "" {
		d.options.Env = append(d.options.Env, "AUDIT_DIR="+filepath.Join(dataDir, gateAuditDir), fmt.Sprint("AUDIT_DAYS=", auditDays))
	} else {
		d.scratch, err = newScratchDir()
		if err != nil {
			return err
		}
		dataDir = d.scratch.Name()
	}
	d.options.Env = append(d.options.Env, "PERSIST=all", "DATA_DIR="+filepath.Join(dataDir, gateServerDir))
	return nil
}

// start returns once the daemon is ready, and then copies its log to errs.
func (d *ownDaemon) start(ctx context.Context, client *reservation.Client, errs io.Writer) error {
	options := d.options
	options.Env = slices.Concat(options.Env, []string{"ADMIN_BIND=" + d.admin})
	d.log = new(daemonLog)
	options.Log = d.log
	process, err := daemon.Start(options)
	if err != nil {
		return fmt.Errorf("start ticketingd: %w", err)
	}
	d.process = process

	ctx, cancel := context.WithTimeout(ctx, daemonStartTimeout)
	defer cancel()
	go func() { // ends with ctx
		select {
		case <-process.Exited():
			cancel()
		case <-ctx.Done():
		}
	}()
	err = client.Ready(ctx)
	for errors.Is(err, reservation.ErrIndeterminate) && ctx.Err() == nil {
		err = client.Ready(ctx)
	}
	switch {
	case !process.Alive():
		return fmt.Errorf("ticketingd did not start: %w", d.failure())
	case err != nil:
		return fmt.Errorf("ticketingd is not ready: %w", err)
	}
	d.log.forward(errs)
	return nil
}

func (d *ownDaemon) find(ctx context.Context) (err error) {
	d.buildDir = filepath.Join(os.TempDir(), "ticketing-gate-"+reservation.NewID()) // made only under "go run"
	d.options.Bin, err = rehearse.Stage{Server: d.program}.Program(ctx, d.buildDir)
	if err != nil {
		return usage("cannot find the server: %w", err)
	}
	return nil
}

// failure describes why the daemon exited, with the last line of its log.
func (d *ownDaemon) failure() error {
	return errors.Join(d.process.EndedByItself(), errors.New(d.log.lastLine()))
}

func (d *ownDaemon) stop() {
	if d.process != nil {
		_ = d.process.Stop() // which kills it if necessary
	}
	if d.scratch != nil {
		d.scratch.remove()
	}
	_ = os.RemoveAll(d.buildDir)
}
