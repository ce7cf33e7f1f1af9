package rehearse

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/internal/child"
)

// Stage is where one rehearses: one that runs, or one that is started for it and ended afterwards, with its state in memory.
type Stage struct {
	Target     load.Target
	Nodes      int           // 0: Target; 1, 3 or 5: started here
	Server     string        // ticketingd; empty: the one beside this program, or in PATH
	KillLeader time.Duration // of a cluster that is started here: from one death to the next; 0: never

	http bool // nodes that are started here serve the HTTP API
}

const (
	startWithin = 30 * time.Second
	deadFor     = 2 * time.Second // before a killed node is started again
)

// Event is something that happened to the service.
type Event struct {
	At   float64 `json:"at"` // seconds since the beginning
	Text string  `json:"text"`
}

const leaderKilled = "Leader killed"

// running is a service at work. Its fleet belongs to the goroutine of watch, and to the caller before and behind that.
type running struct {
	Stage
	target load.Target
	fleet  *fleet.Fleet // nil: not started here
	dir    string
	quit   chan struct{} // closed by stop
	ended  chan struct{} // closed when watch has ended

	mu     sync.Mutex
	begun  time.Time
	events []Event
	rss    int64 // greatest of a node
	err    error
}

// defaultConns is how many connections fit a server with default settings.
const defaultConns = 1000

// start starts the servers, if any, with default limits except for env and the room that conns connections need.
func (s Stage) start(ctx context.Context, conns int, env ...string) (*running, error) {
	r := &running{Stage: s, target: s.Target, quit: make(chan struct{})}
	switch {
	case s.KillLeader != 0 && s.KillLeader < 5*time.Second:
		return nil, fmt.Errorf("%w: --kill-leader must be at least 5 s, not %v", ErrOptions, s.KillLeader)
	case s.KillLeader != 0 && s.Nodes != 3 && s.Nodes != 5:
		return nil, fmt.Errorf("%w: --kill-leader requires --nodes 3 or 5", ErrOptions)
	case s.Nodes == 0:
		return r, nil
	case s.Nodes != 1 && s.Nodes != 3 && s.Nodes != 5:
		return nil, fmt.Errorf("%w: --nodes must be 1, 3 or 5, not %d", ErrOptions, s.Nodes)
	}
	var err error
	if r.dir, err = os.MkdirTemp("", "ticketing-rehearsal-"); err != nil {
		return nil, err
	}
	if conns > defaultConns {
		env = append(env, fmt.Sprint("MAX_CONNECTIONS=", MaxConns))
	}
	server, err := s.Program(ctx, r.dir)
	if err == nil {
		r.fleet, err = fleet.New(fleet.Options{Bin: server, Nodes: s.Nodes, Dir: r.dir, HTTP: s.http, Env: append(env, "LOG_LEVEL=warn")})
	}
	if err == nil {
		starting, cancel := context.WithTimeout(ctx, startWithin)
		defer cancel()
		err = r.fleet.Start(starting)
	}
	if err != nil {
		r.stop()
		return nil, err
	}
	r.target = load.Target{Addr: r.fleet.Nodes[0].Addr, Token: []byte(r.fleet.Token), CPU: load.CPUOf(r.fleet.Nodes[0].PID())}
	for _, n := range r.fleet.Nodes[1:] {
		r.target.Others = append(r.target.Others, n.Addr)
	}
	if leader := r.fleet.Leader(); leader != nil {
		r.target.CPU = load.CPUOf(leader.PID())
	}
	return r, nil
}

// Program finds ticketingd. Under "go run" it builds it into dir, from the same source as this program.
func (s Stage) Program(ctx context.Context, dir string) (string, error) {
	found, err := child.FindServer(ctx, s.Server, dir)
	if errors.Is(err, child.ErrNoServer) {
		return "", fmt.Errorf("%w: %w", ErrOptions, err)
	}
	return found, err
}

// hint says what may help where connections were refused.
func (r *running) hint(conns int, err error) string {
	inHandshake := errors.Is(err, load.ErrRefused) || errors.Is(err, load.ErrTLS)
	closed := errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	closedAtOnce := inHandshake && closed
	if closedAtOnce || errors.Is(err, syscall.EMFILE) || (r.fleet == nil && conns > defaultConns) {
		return fmt.Sprintf("; check that the server's MAX_CONNECTIONS and each side's ulimit -n are well above %s, or lower --connections", grouped(conns))
	}
	return ""
}

// watch looks after a service that was started here, until stop is called.
func (r *running) watch(begun time.Time) {
	r.begun = begun
	if r.fleet == nil {
		return
	}
	r.ended = make(chan struct{})
	go func() { // ends with quit
		defer close(r.ended)
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for next := begun.Add(r.KillLeader); ; {
			select {
			case <-r.quit:
				return
			case <-tick.C:
			}
			r.look()
			if r.KillLeader > 0 && time.Now().After(next) {
				if err := r.kill(); err != nil {
					r.mu.Lock()
					r.err = err
					r.mu.Unlock()
					return
				}
				next = time.Now().Add(r.KillLeader - deadFor)
			}
		}
	}()
}

// look reads what the nodes use.
func (r *running) look() {
	for _, n := range r.fleet.Nodes {
		if rss, err := (&daemon.Process{PID: n.PID()}).PeakRSS(); err == nil && n.Running() {
			r.mu.Lock()
			r.rss = max(r.rss, rss)
			r.mu.Unlock()
		}
		if err := n.Ended(); err != nil {
			r.mu.Lock()
			r.err = fmt.Errorf("%w\n%s", err, n.Log(2000))
			r.mu.Unlock()
		}
	}
}

// kill kills the leader, and starts it again a little later.
func (r *running) kill() error {
	leader := r.fleet.Leader()
	if leader == nil {
		r.happened("No leader to kill")
		return nil
	}
	leader.Kill()
	r.happened(leaderKilled)
	select {
	case <-r.quit:
		return nil
	case <-time.After(deadFor):
	}
	if err := leader.Start(); err != nil {
		return err
	}
	return r.fleet.Ready(startWithin)
}

// invite says what is loaded, and where to look on while servers of its own are at work.
func (r *running) invite(to *os.File) {
	if to == nil {
		return
	}
	loaded := strings.Join(append([]string{r.target.Addr}, r.target.Others...), "  ")
	if r.fleet == nil {
		fmt.Fprintf(to, "Target: %s\n", loaded)
		return
	}
	pages := make([]string, len(r.fleet.Nodes))
	for i, n := range r.fleet.Nodes {
		pages[i] = "http://" + n.Admin + "/"
	}
	fmt.Fprintf(to, "Target: %s (temporary)\nDashboard: %s\n", loaded, strings.Join(pages, "  "))
}

func (r *running) happened(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events = append(r.events, Event{At: time.Since(r.begun).Seconds(), Text: text})
}

// failed is what has gone wrong with the service itself.
func (r *running) failed() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.err
}

// stop ends what was started here. It may be called again.
func (r *running) stop() {
	if r.dir == "" {
		return
	}
	close(r.quit)
	if r.ended != nil {
		<-r.ended
	}
	if r.fleet != nil {
		r.fleet.Kill()
	}
	_ = os.RemoveAll(r.dir) // in the folder for temporary files
	r.dir = ""
}
