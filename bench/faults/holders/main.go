// Command holders has many goroutines take a few keys over the Go client, while the leader of a cluster is killed again and
// again, and checks what they were told: that no two believed to hold a key at once, that every call ended in time, and how.
// It reads along what the client writes, and checks that no acquire is sent twice. It decides what load there is and when a
// leader dies; it refuses to know how keys are given. The main goroutine kills; each caller has a goroutine that ends with the
// run.
//
//	go run ./bench/faults/holders -bin ticketingd -cli ticketing [-strict] [-for 10m]
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/client"
)

const (
	work     = time.Second
	overtime = 3 * time.Second // what a call may take beyond its wait: 0.4 s, and more on a machine that does not let it run
	killed   = time.Second     // how long a node stays away
	back     = time.Minute     // what it may take to be ready after that: it reads its whole log first
)

type settings struct {
	bin, cli      string
	strict        bool
	callers, keys int
	wait          time.Duration
	lasts, every  time.Duration
}

func main() {
	runtime.LockOSThread() // a node dies with the thread that started it
	var s settings
	flag.StringVar(&s.bin, "bin", "", "ticketingd")
	flag.StringVar(&s.cli, "cli", "", "ticketing")
	flag.BoolVar(&s.strict, "strict", false, "servers that know no places")
	flag.IntVar(&s.callers, "callers", 64, "goroutines that take keys")
	flag.IntVar(&s.keys, "keys", 8, "keys that they take")
	flag.DurationVar(&s.wait, "wait", 20*time.Second, "how long they queue")
	flag.DurationVar(&s.lasts, "for", time.Minute, "length of the run")
	flag.DurationVar(&s.every, "every", 5*time.Second, "time between two deaths of a leader")
	flag.Parse()
	if err := run(&s); err != nil {
		fmt.Fprintln(os.Stderr, "holders:", err)
		os.Exit(1)
	}
}

func run(s *settings) (failed error) {
	dir, err := os.MkdirTemp("", "ticketing-holders-")
	if err != nil {
		return err
	}
	defer func() {
		if failed != nil {
			fmt.Println("what the nodes and the client have written is in", dir)
			return
		}
		os.RemoveAll(dir)
	}()
	said, err := os.Create(filepath.Join(dir, "client.log"))
	if err != nil {
		return err
	}
	defer said.Close()
	o := fleet.Options{Bin: s.bin, CLI: s.cli, Nodes: 3, Dir: dir, Durable: true}
	if s.strict {
		o.Env = append(o.Env, "EXTENSIONS=off")
	}
	f, err := fleet.New(o)
	if err != nil {
		return err
	}
	defer f.Kill()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := f.Start(ctx); err != nil {
		return err
	}
	before := holdings()
	var addrs []string
	for _, n := range f.Members {
		addrs = append(addrs, n.Addr)
	}
	w := newWire()
	broker, err := client.Open(strings.Join(addrs, ","), client.Token(f.Token), client.Dialer(w.dial), client.Logger(slog.New(slog.NewTextHandler(said, nil))))
	if err != nil {
		return err
	}
	c := &crowd{settings: s, wire: w, broker: broker, holds: map[string]*client.Ticket{}, outcomes: map[string]int{}, when: map[string][]time.Duration{}}
	c.began = time.Now()
	c.last, c.stop = c.began, c.began.Add(s.lasts)
	var callers sync.WaitGroup
	for range s.callers {
		callers.Go(c.call) // until stop
	}
	deaths, awaited, err := kill(f, s.every, c.stop)
	callers.Wait()
	closed := broker.Close()
	fmt.Printf("%d leaders killed in %v, %v of them spent on waiting for members to be ready\n", deaths, s.lasts, awaited.Round(time.Second))
	return errors.Join(err, closed, c.verdict(deaths), before.left())
}

// held is what this process has of the system.
type held struct{ goroutines, descriptors, threads int }

func holdings() held {
	count := func(dir string) int {
		entries, _ := os.ReadDir("/proc/self/" + dir) // none where there is no such directory
		return len(entries)
	}
	return held{runtime.NumGoroutine(), count("fd"), count("task")}
}

// left says what there is more than before. The last requests to the admin pages may need a moment to end. Threads are only
// shown: the runtime keeps those that it has made.
func (before held) left() error {
	now := holdings()
	for end := time.Now().Add(10 * time.Second); (now.goroutines > before.goroutines || now.descriptors > before.descriptors) && time.Now().Before(end); now = holdings() {
		time.Sleep(10 * time.Millisecond)
	}
	fmt.Printf("before and after: %d and %d goroutines, %d and %d descriptors, %d and %d threads\n",
		before.goroutines, now.goroutines, before.descriptors, now.descriptors, before.threads, now.threads)
	if now.goroutines > before.goroutines || now.descriptors > before.descriptors {
		return errors.New("goroutines or descriptors are left")
	}
	return nil
}

// kill kills the leader again and again, and starts it anew. None dies before all are ready: two of three that are away leave no
// majority, and then nobody can tell a caller anything.
func kill(f *fleet.Fleet, every time.Duration, stop time.Time) (deaths int, awaited time.Duration, err error) {
	for time.Until(stop) > every {
		time.Sleep(every - killed)
		began := time.Now()
		leader, err := whole(f)
		if err != nil {
			return deaths, awaited, err
		}
		awaited += time.Since(began)
		leader.Kill()
		deaths++
		time.Sleep(killed)
		if err := leader.Start(); err != nil {
			return deaths, awaited, err
		}
	}
	return deaths, awaited, nil
}

// whole waits until all members are ready and one leads. It starts those again that have ended by themselves, as one does whose
// disk does not answer, and says what they said.
func whole(f *fleet.Fleet) (leader *fleet.Node, err error) {
	for end := time.Now().Add(back); ; time.Sleep(10 * time.Millisecond) {
		for _, n := range f.Members {
			if how := n.Ended(); how != nil {
				fmt.Println(how)
				if err := n.Start(); err != nil {
					return nil, err
				}
			}
		}
		if err = f.Ready(time.Until(end)); err == nil {
			if leader = f.Leader(); leader != nil {
				return leader, nil
			}
			err = errors.New("all members are ready, and none leads")
		}
		if time.Now().After(end) {
			return nil, err
		}
	}
}

// crowd is all callers, and what they believe.
type crowd struct {
	*settings
	wire   *wire
	broker *client.Broker
	began  time.Time
	stop   time.Time

	mu       sync.Mutex
	holds    map[string]*client.Ticket // who took a key last and has not begun to release it
	outcomes map[string]int
	when     map[string][]time.Duration // the first seconds in which there were such, of those that should not be
	last     time.Time                  // when a key was taken
	gap      time.Duration              // the longest time in which none was
	gapEnd   time.Duration
	faults   []string
	longest  time.Duration // beyond the wait
	sent     int           // calls that say that they were sent
	granted  int
	notHeld  []uint64 // tokens whose release was answered so, though their lease was not over
}

func (c *crowd) call() {
	ctx := context.Background()
	for time.Now().Before(c.stop) {
		key := fmt.Sprintf("seat-%d", rand.IntN(c.keys))
		began := time.Now()
		ticket, err := c.broker.Acquire(ctx, key, client.Wait(c.wait), client.Lease(30*time.Second), client.Work(work))
		c.note(key, ticket, err, time.Since(began)-c.wait)
		if err != nil {
			continue
		}
		time.Sleep(rand.N(5 * time.Millisecond))
		c.mu.Lock()
		if c.holds[key] == ticket {
			delete(c.holds, key)
		}
		c.mu.Unlock()
		asked, left := time.Now(), ticket.Remaining()
		err = ticket.Release(ctx)
		c.mu.Lock()
		c.count("release: "+kind(err), err == nil || errors.Is(err, client.ErrNotHeld))
		if errors.Is(err, client.ErrNotHeld) && time.Since(asked) < left {
			c.notHeld = append(c.notHeld, ticket.Token())
		}
		c.mu.Unlock()
	}
}

func (c *crowd) note(key string, ticket *client.Ticket, err error, over time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.count("acquire: "+kind(err), err == nil)
	if c.longest = max(c.longest, over); over > overtime {
		c.faults = append(c.faults, fmt.Sprintf("%s: a call took %v beyond its wait: %v", key, over, err))
	}
	var e *client.Error
	if err == nil || errors.As(err, &e) && e.Owner != 0 {
		c.sent++
	}
	now := time.Now()
	if gap := now.Sub(c.last); gap > c.gap { // behind the last grant, too, as long as somebody waits
		c.gap, c.gapEnd = gap, now.Sub(c.began)
	}
	if err != nil {
		return
	}
	c.granted++
	c.last = now
	if other := c.holds[key]; other != nil && other.Remaining() > 0 {
		c.faults = append(c.faults, fmt.Sprintf("%s: held with tokens %d and %d at once", key, other.Token(), ticket.Token()))
	}
	c.holds[key] = ticket
}

// count notes how a call has ended. mu is held.
func (c *crowd) count(outcome string, usual bool) {
	c.outcomes[outcome]++
	at := time.Since(c.began).Truncate(time.Second)
	if seen := c.when[outcome]; !usual && len(seen) < 20 && !slices.Contains(seen, at) {
		c.when[outcome] = append(seen, at)
	}
}

func kind(err error) string {
	var e *client.Error
	switch {
	case err == nil:
		return "done"
	case errors.Is(err, client.ErrIndeterminate) && errors.As(err, &e) && e.Cause != nil:
		why, _, _ := strings.Cut(e.Cause.Error(), "127.0.0.1") // without ports
		return e.Kind.Error() + ": " + why
	case errors.As(err, &e):
		return e.Kind.Error()
	}
	return "no type: " + err.Error()
}

// verdict shows how the run went, in which so many leaders died, and is an error if something was wrong or nothing was tried.
func (c *crowd) verdict(deaths int) error {
	fmt.Printf("the longest call ended %v after its wait; the longest time in which nobody got a key was %v, and ended %v after the start\n",
		c.longest.Round(time.Millisecond), c.gap.Round(time.Millisecond), c.gapEnd.Round(time.Second))
	for _, name := range slices.Sorted(maps.Keys(c.outcomes)) {
		fmt.Printf("%8d  %s", c.outcomes[name], name)
		if seen := c.when[name]; len(seen) > 0 {
			fmt.Printf(", after %v", seen)
		}
		fmt.Println()
	}
	if c.granted == 0 {
		c.faults = append(c.faults, "nobody ever got a key")
	}
	if deaths == 0 && c.lasts > c.every {
		c.faults = append(c.faults, "no leader was killed")
	}
	said, faults := c.wire.verdict(c.sent, c.granted)
	fmt.Println(said)
	c.faults = append(c.faults, faults...)
	if lost := c.wire.unexplained(c.notHeld); len(lost) > 0 {
		c.faults = append(c.faults, fmt.Sprintf("held, and yet not to be released: tokens %v", lost))
	}
	doubts := func(outcome string) bool {
		return strings.HasPrefix(outcome, "acquire: "+client.ErrIndeterminate.Error())
	}
	if !c.strict && slices.ContainsFunc(slices.Collect(maps.Keys(c.outcomes)), doubts) {
		c.faults = append(c.faults, "acquires ended in doubt")
	}
	if len(c.faults) > 0 {
		return errors.New(strings.Join(c.faults[:min(len(c.faults), 20)], "\n"))
	}
	return nil
}
