package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/internal/visitor"
)

const (
	shopPage = "the shop"
	warning  = "list of servers is outdated"
)

// users is everything that depends on the cluster.
type users struct {
	*drill
	rec        *history.Recorder
	contenders []*contender
	job        *daemon.Process
	gateURL    string
	firstBuyer *visitor.Browser
	warnings   map[string]int // by the name of a log, how many it must have
	cleanups   []func()

	ctx     context.Context // ends when the contenders are to end
	stop    context.CancelFunc
	running sync.WaitGroup
	failed  chan error // has room for every contender
}

func newUsers(d *drill) *users {
	u := &users{drill: d, rec: history.NewRecorder(0), warnings: map[string]int{}, firstBuyer: newBuyer()}
	u.ctx, u.stop = context.WithCancel(context.Background())
	return u
}

func newBuyer() *visitor.Browser { return &visitor.Browser{Client: &http.Client{Timeout: patience}} }

func lockAddr(n *fleet.Node) string  { return n.Addr }
func httpAddr(n *fleet.Node) string  { return n.HTTP }
func adminAddr(n *fleet.Node) string { return n.Admin }

func (u *users) start() error {
	token, learns := u.fleet.Token, !u.names
	err := errors.Join(
		u.addContender("go", learns, func(log io.Writer) (locker, error) { return openGo(u.list(false, lockAddr), token, learns, log) }),
		u.addContender("ruby", learns, func(log io.Writer) (locker, error) { return openRuby(u.list(false, lockAddr), token, learns, log) }),
		u.addContender("restricted", false, func(log io.Writer) (locker, error) { return openGo(u.list(true, lockAddr), token, false, log) }),
		u.addContender("http", false, func(io.Writer) (locker, error) { return openHTTP(u.list(true, httpAddr), token) }),
		u.startJob(),
		u.startGate(),
	)
	if err != nil {
		return err
	}
	u.failed = make(chan error, len(u.contenders))
	for _, c := range u.contenders {
		u.running.Go(func() { // ends with u.ctx, after its present call
			if err := c.run(u.ctx); err != nil {
				u.failed <- fmt.Errorf("%s: %w", c.name, err)
			}
		})
	}
	if !await(func() bool { _, err := os.Stat(u.path("job-runs")); return err == nil }) {
		return errors.New("the job of ticketing lock has not started")
	}
	return u.awaitProgress("the cluster has started")
}

func (u *users) path(name string) string { return filepath.Join(u.dir, name) }

// openLog creates the log of a client, which must warn once if its list becomes outdated, and otherwise never.
func (u *users) openLog(name string, outdated bool) (*os.File, error) {
	log, err := os.Create(u.path(name + ".log"))
	if err != nil {
		return nil, err
	}
	u.cleanups = append(u.cleanups, func() { _ = log.Close() }) // nothing is buffered
	u.warnings[name] = 0
	if outdated {
		u.warnings[name] = 1
	}
	return log, nil
}

func (u *users) addContender(name string, outdated bool, open func(log io.Writer) (locker, error)) error {
	log, err := u.openLog(name, outdated)
	if err != nil {
		return err
	}
	l, err := open(log)
	if err != nil {
		return err
	}
	u.cleanups = append(u.cleanups, l.close)
	u.contenders = append(u.contenders, &contender{locker: l, name: name, session: int32(len(u.contenders)), rec: u.rec})
	return nil
}

func (u *users) startCommand(outdated bool, args ...string) (*daemon.Process, error) {
	log, err := u.openLog(args[0], outdated)
	if err != nil {
		return nil, err
	}
	env := []string{"TICKETING_CLIENT_TOKEN=" + u.fleet.Token, "TICKETING_ADMIN_TOKEN=" + u.adminToken, "TICKETING_GATE_SECRET=" + rand.Text() + rand.Text()}
	p, err := daemon.Start(daemon.Options{Bin: u.cli, Args: args, Env: env, Log: log})
	if err == nil {
		u.cleanups = append(u.cleanups, p.Kill)
	}
	return p, err
}

// startJob runs a job that lasts until its file is removed.
func (u *users) startJob() (err error) {
	const script = `touch "$0"; while [ -e "$0" ]; do sleep 0.1; done`
	u.job, err = u.startCommand(!u.names, "lock", "job", "--servers", u.list(false, lockAddr), fmt.Sprint("--no-follow=", u.names),
		"--wait", "10", "--work", "10", "--", "sh", "-c", script, u.path("job-runs"))
	return err
}

func (u *users) startGate() error {
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, shopPage) // the buyer notices a failure
	}))
	u.cleanups = append(u.cleanups, shop.Close)
	ports, err := daemon.FreePorts(1)
	if err != nil {
		return err
	}
	listen := daemon.Loopback(ports[0].Client)
	u.gateURL = "http://" + listen + "/"
	_, err = u.startCommand(false, "gate", "--shop", shop.URL, "--rate", "100/s", "--listen", listen, "--data-dir=",
		"--ticketing", u.list(true, httpAddr), "--admin", u.list(true, adminAddr))
	return err
}

func (u *users) reachesShop(buyer *visitor.Browser) bool {
	r, err := http.NewRequestWithContext(u.ctx, http.MethodGet, u.gateURL, http.NoBody)
	if err != nil {
		return false
	}
	response, err := buyer.Navigate(r)
	return err == nil && response.Body == shopPage
}

// awaitProgress waits until every contender has had a whole turn, and the gate has let in a new buyer and its first one.
func (u *users) awaitProgress(event string) error {
	began := time.Now()
	for _, c := range u.contenders {
		goal := c.turns.Load() + 2 // the first may have begun before the event
		served := await(func() bool { return c.turns.Load() >= goal || len(u.failed) > 0 })
		if len(u.failed) > 0 {
			return fmt.Errorf("%s: %w", event, <-u.failed)
		}
		if !served {
			return fmt.Errorf("%s, and %s gets no turn", event, c.name)
		}
	}
	buyer := newBuyer()
	if !await(func() bool { return u.reachesShop(buyer) && u.reachesShop(u.firstBuyer) }) {
		return fmt.Errorf("%s, and the gate admits nobody", event)
	}
	fmt.Printf("%s; all were served within %v\n", event, time.Since(began).Round(100*time.Millisecond))
	return nil
}

// finish releases every key, and checks what the clients have seen and said.
func (u *users) finish() error {
	u.stop()
	u.running.Wait()
	close(u.failed)
	faults := []error{u.endJob()}
	for err := range u.failed {
		faults = append(faults, err)
	}
	for name, want := range u.warnings {
		log, err := os.ReadFile(u.path(name + ".log"))
		faults = append(faults, err)
		if got := strings.Count(string(log), warning); got != want {
			faults = append(faults, fmt.Errorf("%s warned %d times of its list, want %d", name, got, want))
		}
	}
	u.rec.Unstable(0, history.Never) // awaitProgress has judged the progress
	report := history.Check(u.rec.History(), history.DefaultLimits())
	for _, violation := range report.Violations {
		faults = append(faults, fmt.Errorf("violation: %v", violation))
	}
	fmt.Printf("%d operations, %d violations\n", report.Ops, len(report.Violations))
	return errors.Join(faults...)
}

// endJob checks that ticketing lock has kept its lock: it reports a loss, and a release that is not confirmed.
func (u *users) endJob() error {
	if err := os.Remove(u.path("job-runs")); err != nil {
		return err
	}
	if !await(func() bool { return !u.job.Alive() }) {
		return errors.New("ticketing lock has not ended with its job")
	}
	log, err := os.ReadFile(u.path("lock.log"))
	for line := range strings.Lines(string(log)) {
		if !strings.Contains(line, warning) {
			return fmt.Errorf("ticketing lock said %q", line)
		}
	}
	return err
}

func (u *users) close() {
	u.stop()
	for _, cleanup := range slices.Backward(u.cleanups) {
		cleanup()
	}
	u.running.Wait()
}
