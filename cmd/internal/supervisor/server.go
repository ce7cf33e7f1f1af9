package supervisor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/child"
	"github.com/ticketing-go/ticketing/internal/input"
)

const (
	// The default and the upper bound of the server's MAX_RESERVATION_LEASE.
	defaultLongestLease = 30 * time.Minute
	longestVisit        = 2 * time.Hour
	// startTimeout covers replaying the log of a large queue.
	startTimeout = 2 * time.Minute
	// auditDays bounds the audit log, which shares a disk with the queue.
	auditDays = 90

	// Default dashboard ports lie below the range from which Linux gives ports to connections.
	firstDashboardPort, dashboardPorts = 32000, 700
)

// ownServer is the ticketingd that a gate runs without a cluster. It dies with the gate, however that ends.
type ownServer struct {
	api, admin string
	chosenPort int      // --dashboard-port, or 0
	portClaims []func() // release them
	program    string
	env        []string
	buildDir   string
	process    *child.Process // nil before the first start
	log        *child.Log     // of process
	hasServed  bool           // process has been ready
}

// newOwnServer chooses the addresses and settings.
func newOwnServer(cfg *Config) (*ownServer, error) {
	if err := checkVisit(cfg.Visit); err != nil {
		return nil, err
	}
	o := &ownServer{admin: input.Address(cfg.Admin, -1), chosenPort: cfg.DashboardPort}
	port, err := o.claimPort()
	if err != nil {
		return nil, err
	}
	o.api = child.Loopback(port)
	o.env = serverSettings(cfg, o.api)
	return o, nil
}

func checkVisit(visit time.Duration) error {
	if visit > longestVisit {
		return fmt.Errorf("--visit %v is above the server's longest lease, %v", visit, longestVisit)
	}
	return nil
}

// serverSettings returns the server's environment, which keeps the tokens off its command line.
func serverSettings(cfg *Config, api string) []string {
	return []string{
		"BIND=off",
		"HTTP_BIND=" + api,
		"LOG_LEVEL=warn",
		"CLIENT_TOKENS=" + cfg.ClientToken,
		fmt.Sprint("MAX_RESERVATION_LEASE=", math.Ceil(max(cfg.Visit, defaultLongestLease).Seconds())),
	}
}

// storageFlags keep the server's state in dir, or in memory if that is nil. They are flags, because
// the server removes comments from the values of variables.
func storageFlags(dir *gatedir.Dir) []string {
	if dir == nil {
		return []string{"--data-dir="}
	}
	return []string{"--persist=all", "--data-dir=" + dir.Server, "--audit-dir=" + dir.Audit, fmt.Sprint("--audit-days=", auditDays)}
}

func (o *ownServer) claimPort() (int, error) {
	port, release, err := child.FreePort()
	if err != nil {
		return 0, err
	}
	o.portClaims = append(o.portClaims, release)
	return port, nil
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
func (o *ownServer) preferAdminPort(ctx context.Context, wanted int) (port int, err error) {
	free := false
	isAPI := child.Loopback(wanted) == o.api // it is claimed, but looks free until the server starts
	if wanted != 0 && !isAPI {
		AwaitPredecessor(ctx, func() bool {
			free = o.takePort(wanted)
			return free
		})
	}
	port = wanted
	if !free {
		port, err = o.claimPort()
	}
	o.admin = child.Loopback(port)
	return port, err
}

// takePort reports whether the admin listener can have port, and claims it if FreePort could give it to another program.
// On any other port, and on the one that the operator has chosen, a UDP socket is no rival's claim.
func (o *ownServer) takePort(port int) bool {
	if !child.InFreeRange(port) {
		return child.CanListen(port)
	}
	release, claimed := child.Claim(port)
	if claimed {
		o.portClaims = append(o.portClaims, release)
		return true
	}
	return port == o.chosenPort && child.CanListen(port)
}

func (o *ownServer) find(ctx context.Context, given string) (err error) {
	o.buildDir = filepath.Join(os.TempDir(), "ticketing-gate-"+reservation.NewID()) // made only under "go run"
	o.program, err = child.FindServer(ctx, given, o.buildDir)
	return err
}

// start returns once the server is ready, and then copies its log to out. The log is held back until then, because a failed start
// is retried, and reported by its last line. env is added to the server's settings.
func (o *ownServer) start(ctx context.Context, args, env []string, client *reservation.Client, out io.Writer) error {
	cmd := exec.Command(o.program, args...)
	cmd.Env = slices.Concat(o.env, env, []string{"ADMIN_BIND=" + o.admin})
	o.log = new(child.Log)
	process := new(child.Process)
	if err := child.StartGroup(process, cmd, o.log); err != nil {
		return fmt.Errorf("start ticketingd: %w", err)
	}
	o.process = process
	o.hasServed = false

	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	go func() { // ends with ctx
		select {
		case <-process.Exited():
			cancel()
		case <-ctx.Done():
		}
	}()
	err := client.Ready(ctx)
	for errors.Is(err, reservation.ErrIndeterminate) && ctx.Err() == nil {
		err = client.Ready(ctx)
	}
	switch {
	case !process.Alive():
		return fmt.Errorf("ticketingd did not start: %w", o.failure())
	case err != nil:
		return fmt.Errorf("ticketingd is not ready: %w", err)
	}
	o.hasServed = true
	o.log.Forward(out)
	return nil
}

// hasClosedItsPort notices the end of a server whose script is still running.
func (o *ownServer) hasClosedItsPort() bool {
	if !o.hasServed {
		return false
	}
	conn, err := net.DialTimeout("tcp", o.api, retryInterval)
	if err == nil {
		_ = conn.Close()
	}
	return errors.Is(err, syscall.ECONNREFUSED)
}

// failure describes why the server exited, with the last line of its log.
func (o *ownServer) failure() error {
	return errors.Join(o.process.EndedByItself(), errors.New(o.log.LastLine()))
}

func (o *ownServer) stop() {
	// A successor waits only briefly for the dashboard's port, and the server may exit long after it has closed that.
	for _, release := range o.portClaims {
		release()
	}
	if o.process != nil {
		_ = o.process.Stop() // which kills it if necessary
	}
	_ = os.RemoveAll(o.buildDir)
}
