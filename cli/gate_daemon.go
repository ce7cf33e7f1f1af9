package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"strings"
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
)

// ownDaemon is the ticketingd that a gate runs without --ticketing. On Linux it dies with the gate, however that ends.
type ownDaemon struct {
	api, admin string
	program    string // as given
	options    daemon.Options
	buildDir   string
	process    *daemon.Process // nil before the first start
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
	d.admin = cmp.Or(input.Address(f.admin, -1), daemon.Loopback(ports[0].Admin))
	d.options.Env = []string{
		"BIND=off", "HTTP_BIND=" + d.api, "ADMIN_BIND=" + d.admin, "LOG_LEVEL=warn",
		"CLIENT_TOKENS=" + clientToken, "ADMIN_TOKEN=" + adminToken,
		fmt.Sprint("MAX_RESERVATION_LEASE=", math.Ceil(max(f.config.Visit, gate.DefaultVisit).Seconds())),
	}
	if f.dataDir != "" {
		d.options.Env = append(d.options.Env, "PERSIST=all", "DATA_DIR="+filepath.Join(f.dataDir, "server"))
	}
	return d, nil
}

// start returns once the daemon is ready.
func (d *ownDaemon) start(ctx context.Context, client *reservation.Client) error {
	if err := d.find(ctx); err != nil {
		return err
	}
	process, err := daemon.Start(d.options)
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
	return nil
}

func (d *ownDaemon) find(ctx context.Context) (err error) {
	if d.options.Bin != "" {
		return nil
	}
	d.buildDir = filepath.Join(os.TempDir(), "ticketing-gate-"+reservation.NewID()) // made only under "go run"
	d.options.Bin, err = rehearse.Stage{Server: d.program}.Program(ctx, d.buildDir)
	if err != nil {
		return usage("cannot find the server: %w", err)
	}
	return nil
}

// failure describes why the daemon exited, with the last line of its log.
func (d *ownDaemon) failure() error {
	log := strings.TrimSpace(d.process.Log())
	lastLine := log[strings.LastIndexByte(log, '\n')+1:]
	return errors.Join(d.process.EndedByItself(), errors.New(lastLine))
}

func (d *ownDaemon) stop() {
	if d.process != nil {
		_ = d.process.Stop() // which kills it if necessary
	}
	_ = os.RemoveAll(d.buildDir)
}
