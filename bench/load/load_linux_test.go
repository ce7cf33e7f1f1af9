package load

import (
	"bufio"
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/internal/ceiling"
	"github.com/ticketing-go/ticketing/internal/child"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

const testToken = "a client token of the test"

// claimAddress returns an address without a listener, which no other test gets until this one ends.
func claimAddress(t *testing.T) string {
	t.Helper()
	port, release, err := child.FreePort()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return child.Loopback(port)
}

// startCeiling runs the reference server in this process until the test ends.
func startCeiling(t *testing.T, o ceiling.Options) Target {
	t.Helper()
	addr := claimAddress(t)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan error, 1) // one result
	go func() {                  // ends with the test's cleanup
		o.Addr, o.Token, o.ReadBuffer, o.SendBuffer = addr, []byte(testToken), 1<<10, 64<<10
		ended <- ceiling.Run(ctx, o)
	}()
	t.Cleanup(func() {
		cancel()
		if err := <-ended; err != nil {
			t.Errorf("ceiling: %v", err)
		}
	})
	target := Target{Addr: addr, Token: []byte(testToken), CPU: CPUOf(os.Getpid())}
	for deadline := time.Now().Add(realtime.Hang); ; {
		p, err := newPoller(target, 1)
		if err == nil {
			p.Close()
			return target
		}
		if time.Now().After(deadline) {
			t.Fatalf("no ceiling: %v", err)
		}
	}
}

// Every place goes on getting its answers, through a read buffer that cuts frames at odd places, in a closed loop and by arrivals.
func TestVisits(t *testing.T) {
	target := startCeiling(t, ceiling.Options{Loops: 2})
	for _, l := range []Visits{
		OwnKeys(1, 1, 24, 0, 0),
		OwnKeys(5, 200, 128, 0, 0),
		OwnKeys(3, 67, MinKeyBytes, 0, 0),
		{Conns: 2, Depth: 50, KeyBytes: 24, Wait: 1, Lease: 1, Rate: 2000},
	} {
		l.Warm, l.Measure = 20*time.Millisecond, 100*time.Millisecond
		tooFewArrivals := func(r Result) bool { return float64(r.Arrivals) < l.Rate*l.Measure.Seconds()/2 }
		r, err := l.Run(target)
		for ; err == nil && (r.Replies < 100 || r.Unsent > 0 || tooFewArrivals(r)) && l.Measure < realtime.Hang; r, err = l.Run(target) {
			l.Measure *= 4 // this process may have stood still meanwhile
		}
		if err != nil || r.Void != "" || r.Replies < 100 || r.AcquireP50 <= 0 || r.AcquireP50 > r.AcquireP99 || r.RoundTripP50 <= 0 {
			t.Errorf("%+v: %+v, %v", l, r, err)
		}
		if tooFewArrivals(r) {
			t.Errorf("%d arrivals at %v a second for %v", r.Arrivals, l.Rate, l.Measure)
		}
	}
}

// Arrivals beyond what the places can take are counted, and make a run void.
func TestMoreThanCanBeSent(t *testing.T) {
	l := Visits{Conns: 1, Depth: 1, KeyBytes: 24, Wait: 1, Lease: 1, Hold: 20 * time.Millisecond, Rate: 5000, Measure: 300 * time.Millisecond}
	target := startCeiling(t, ceiling.Options{Loops: 2})
	r, err := l.Run(target)
	for ; err == nil && r.Grants < 10 && l.Measure < realtime.Hang; r, err = l.Run(target) {
		l.Measure *= 4 // the machine is busy
	}
	if err != nil || r.Unsent < 100 || !strings.Contains(r.Void, "could not be sent") {
		t.Errorf("%d of %d arrivals unsent, void %q, %v", r.Unsent, r.Arrivals, r.Void, err)
	}
	if r.AcquireMax < 100e3 { // the place that there is serves arrivals of long ago
		t.Errorf("longest %v µs: it does not count from when an acquire was to be sent", r.AcquireMax)
	}
}

// An outage shows in the times of those who arrive in it, and makes the run void.
func TestOutage(t *testing.T) {
	if testing.Short() {
		t.Skip("an outage takes its time")
	}
	target := startCeiling(t, ceiling.Options{Loops: 1})
	var away atomic.Bool
	var latest atomic.Pointer[os.File] // the connection
	target.Greet = func(stream net.Conn) error {
		if away.Load() {
			return io.EOF
		}
		f, err := stream.(*net.TCPConn).File()
		if err != nil {
			return err
		}
		latest.Store(f)
		return login(stream, target.Token)
	}
	cut := time.Duration(0) // when; 0: not yet
	target.Watch = func(since time.Duration, _ *Result) error {
		switch {
		case since > 0 && cut == 0:
			cut = since
			away.Store(true)
			return unix.Shutdown(int(latest.Load().Fd()), unix.SHUT_RDWR)
		case since > cut+time.Second:
			away.Store(false)
		}
		return nil
	}
	l := Visits{Conns: 1, Depth: 5000, Keys: 5000, KeyBytes: 24, Wait: 1, Lease: 1, Rate: 500, Measure: 5 * time.Second}
	r, err := l.Run(target)
	if err != nil || r.Lost > 0 && r.Void == "" {
		t.Fatalf("%d lost, void %q, %v", r.Lost, r.Void, err)
	}
	if waited := Microseconds(r.AcquireTimes, 85); waited < 100e3 { // a fifth came in that second
		t.Errorf("85 %% waited %v µs at most: an outage of a second is hidden", waited)
	}
}

// A stall that reaches the end of the window shows in the times, whether it ends soon after that or not; no grant of then counts.
func TestStallAtTheEnd(t *testing.T) {
	if testing.Short() {
		t.Skip("a stall takes its time")
	}
	p, err := daemon.StartProduct(daemon.Options{Bin: product(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Stop()
	const length = time.Second
	visits := Visits{Conns: 2, Depth: 500, KeyBytes: 24, Wait: 60, Lease: 60, Rate: 200, Measure: length}
	forsaken := visits
	forsaken.Die = 1e-12 // nobody does, but the run does not wait for the last answers
	for _, c := range []struct {
		name string
		load interface{ Run(Target) (Result, error) }
		ends bool // the stall, before the run does
	}{
		{"arrivals", visits, true},
		{"arrivals without an answer", forsaken, false},
		{"hot key", HotKeys{Keys: 1, Waiters: 7, KeyBytes: 24, Measure: length}, true},
	} {
		var stalled time.Duration // from when on
		target := Target{Addr: p.Addr, Watch: func(since time.Duration, _ *Result) error {
			switch {
			case since > 0 && stalled == 0:
				stalled = since
				return p.Signal(unix.SIGSTOP)
			case since == 0 && stalled > 0 && c.ends:
				return p.Signal(unix.SIGCONT)
			}
			return nil
		}}
		r, err := c.load.Run(target)
		for ; err == nil && stalled == 0; r, err = c.load.Run(target) { // this process may have stood still instead
		}
		if err := p.Signal(unix.SIGCONT); err != nil {
			t.Fatal(err)
		}
		if least := float64((length - stalled) / 2 / time.Microsecond); err != nil || r.AcquireMax < least {
			t.Errorf("%s: longest %v µs, want %v at least: the server stood still from %v on; %v", c.name, r.AcquireMax, least, stalled, err)
		}
		if noted := uint64(r.AcquireTimes.TotalCount()); r.Grants >= noted {
			t.Errorf("%s: %d grants, of %d acquires that were noted", c.name, r.Grants, noted)
		}
	}
}

// A server that gives a key to two at once is found out by the load itself.
func TestSharedKeysAreChecked(t *testing.T) {
	l := Visits{Conns: 4, Depth: 4, Keys: 1, KeyBytes: 24, Wait: 1, Lease: 10, Hold: time.Millisecond, Measure: 300 * time.Millisecond}
	target := startCeiling(t, ceiling.Options{Loops: 2}) // which has no locks
	r, err := l.Run(target)
	for ; err == nil && r.Grants < 100 && l.Measure < realtime.Hang; r, err = l.Run(target) {
		l.Measure *= 4 // the machine is busy
	}
	if err != nil || len(r.Violations) == 0 {
		t.Errorf("%d grants of one key to 16 places: violations %v, %v", r.Grants, r.Violations, err)
	}
}

// A hot key goes round among all who want it, one after the other.
func TestHotKeys(t *testing.T) {
	const waiters = 7
	l := HotKeys{Keys: 1, Waiters: waiters, KeyBytes: 24, Measure: 100 * time.Millisecond}
	target := startCeiling(t, ceiling.Options{Loops: 1, Relay: true})
	r, err := l.Run(target)
	for ; err == nil && r.HandOvers < 10*waiters && l.Measure < realtime.Hang; r, err = l.Run(target) {
		l.Measure *= 4 // this process may have stood still meanwhile
	}
	if err != nil || r.HandOvers < 10*waiters || r.Void != "" || len(r.Violations) > 0 {
		t.Fatalf("%v, violations %v, %v", r, r.Violations, err)
	}
	// Each of the others is served once meanwhile; once more if it asked at the same moment and was read first.
	if most := r.GrantsBefore.Max(); most < waiters || most > 2*waiters {
		t.Errorf("somebody waited for %d others, want %d", most, waiters)
	}
}

// A member that is down keeps no load from a cluster.
func TestMemberDown(t *testing.T) {
	target := startCeiling(t, ceiling.Options{Loops: 2})
	target.Others = []string{claimAddress(t)}
	c, err := NewCrowd(target, 40, 1, []string{"key"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if c.Up() != 40 {
		t.Errorf("%d of 40 connections are up", c.Up())
	}
}

func TestWrongToken(t *testing.T) {
	target := startCeiling(t, ceiling.Options{Loops: 2})
	target.Token = []byte("another token")
	_, err := OwnKeys(1, 1, 24, 0, time.Second).Run(target)
	if !errors.Is(err, ErrRefused) {
		t.Errorf("run with a wrong token: %v, want %v", err, ErrRefused)
	}
}

// Timers come in the order of their instants.
func TestTimers(t *testing.T) {
	const seed = 3
	random := rand.New(rand.NewPCG(seed, seed))
	var h timers
	for i := range int32(1000) {
		h.add(time.Duration(random.IntN(500)), i)
	}
	last := time.Duration(0)
	for len(h) > 0 {
		at := h[0].at
		if h.next(); at < last {
			t.Fatalf("seed %d: %v after %v", seed, at, last)
		}
		last = at
	}
}

// forgetful is a server that answers no acquire of the key it is told to forget. secure is its TLS; nil: none.
func forgetful(t *testing.T, forgets string, secure *tls.Config) Target {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if secure != nil {
		l = tls.NewListener(l, secure)
	}
	t.Cleanup(func() { l.Close() })
	var tokens atomic.Uint64
	serve := func(c net.Conn) {
		defer c.Close()
		in := bufio.NewReader(c)
		if _, err := c.Write([]byte("sha256 AAAAAAAA\n")); err != nil {
			return
		}
		if _, err := in.ReadBytes('\n'); err != nil {
			return
		}
		head := make([]byte, 11)
		for {
			if _, err := io.ReadFull(in, head[:1]); err != nil {
				return
			}
			rest := head[1:]
			if head[0] == 'R' {
				rest = head[1:9]
			}
			if _, err := io.ReadFull(in, rest); err != nil {
				return
			}
			key, err := in.ReadBytes('\n')
			if err != nil {
				return
			}
			switch {
			case head[0] == 'R':
				c.Write(append(append([]byte("R"), head[1:9]...), key...))
			case string(key) != forgets+"\n":
				c.Write(append(append(binary.BigEndian.AppendUint64([]byte("A"), tokens.Add(1)), head[3:11]...), key...))
			}
		}
	}
	go func() { // ends with the listener
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go serve(c)
		}
	}()
	return Target{Addr: l.Addr().String()}
}

// asks acquires and releases a key for each actor, again and again, until one is told that its answer was lost.
type asks struct {
	*Crowd
	lost []int
}

func (a *asks) Due(actor int) { a.Acquire(actor, actor, 0, 5) }
func (a *asks) Answered(actor int, answer Answer) {
	switch answer {
	case Granted:
		a.Release(actor)
	case Lost:
		a.lost = append(a.lost, actor)
	default:
		a.At(a.Now()+10*time.Millisecond, actor)
	}
}

// A request without an answer is found while others get theirs.
func TestForgottenRequest(t *testing.T) {
	if testing.Short() {
		t.Skip("takes as long as an answer may")
	}
	rec := history.NewRecorder(0)
	c, err := NewCrowd(forgetful(t, "forgotten", nil), 2, 2, []string{"served", "forgotten"}, rec)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	player := &asks{Crowd: c}
	c.Play(player)
	c.At(0, 0)
	c.At(0, 1)
	for end := time.Now().Add(realtime.Hang); len(player.lost) == 0 && time.Now().Before(end); {
		if err := c.Step(10 * time.Millisecond); err != nil {
			t.Fatal(err)
		}
	}
	var unanswered []string
	for _, op := range rec.History().Ops {
		if op.Outcome == history.Unanswered {
			unanswered = append(unanswered, op.Key)
		}
	}
	if !slices.Equal(player.lost, []int{1}) || !slices.Equal(unanswered, []string{"forgotten"}) {
		t.Errorf("lost %v, without an answer %q; want the second, for the key forgotten", player.lost, unanswered)
	}
}

// An answer that came while this process stood still is not missing.
func TestStoodStill(t *testing.T) {
	c, err := NewCrowd(forgetful(t, "", nil), 1, 1, []string{"key"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	player := &asks{Crowd: c}
	c.Play(player)
	c.At(0, 0)
	for end := time.Now().Add(realtime.Hang); c.UnderWay() == 0 && time.Now().Before(end); {
		if err := c.Step(0); err != nil {
			t.Fatal(err)
		}
	}
	c.alive, c.heard = lively, 1
	c.start = c.start.Add(-20 * time.Second)
	if err := c.Step(10 * time.Second); err != nil || len(player.lost) > 0 {
		t.Errorf("lost %v, %v", player.lost, err)
	}
}

// Holders that die hold up nobody but those who wait for them, and not the end of the run.
func TestHoldersDie(t *testing.T) {
	l := Visits{Conns: 2, Depth: 4, Keys: 2, KeyBytes: 24, Wait: 250, Lease: 250, Die: 0.5, Measure: 200 * time.Millisecond}
	p, err := daemon.StartProduct(daemon.Options{Bin: product(t)})
	if err != nil {
		t.Fatal(err)
	}
	defer p.Stop()
	began := time.Now()
	r, err := l.Run(Target{Addr: p.Addr})
	for ; err == nil && r.Grants == 0 && r.Died == 0 && l.Measure < realtime.Hang; r, err = l.Run(Target{Addr: p.Addr}) {
		l.Measure *= 4 // the machine is busy
	}
	if err != nil || r.Died == 0 || len(r.Violations) > 0 || time.Since(began) > realtime.Limit(stallTimeout) {
		t.Errorf("%d died, violations %v, %v after %v", r.Died, r.Violations, err, time.Since(began))
	}
}

func product(t *testing.T) string {
	t.Helper()
	bin, err := daemon.Build(context.Background(), daemon.Product, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

// Over TLS the load is the same, and a server that is not trusted gets none.
func TestTLS(t *testing.T) {
	known := httptest.NewTLSServer(nil) // for its certificate
	defer known.Close()
	target := forgetful(t, "", &tls.Config{Certificates: known.TLS.Certificates})
	target.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
	if _, err := OwnKeys(1, 1, 24, 0, time.Second).Run(target); err == nil {
		t.Error("a stranger's certificate was taken")
	}
	target.TLS.RootCAs.AddCert(known.Certificate())
	l := OwnKeys(3, 300, 128, 50*time.Millisecond, 500*time.Millisecond)
	r, err := l.Run(target)
	for ; err == nil && r.Grants < 300 && l.Measure < realtime.Hang; r, err = l.Run(target) {
		l.Measure *= 4 // the machine is busy
	}
	if err != nil || r.Void != "" || r.Grants < 300 {
		t.Errorf("%d grants, void %q, %v", r.Grants, r.Void, err)
	}
}

// echoes is a Speaker for a service that sends back what it gets: each connection has one line under way.
type echoes struct{ heard []int }

func (e *echoes) Begin(t *Talk) {
	for conn := range e.heard {
		t.Say(conn, []byte("grant\n"))
	}
}

func (e *echoes) Heard(t *Talk, conn int, buf []byte) (int, error) {
	end := bytes.IndexByte(buf, '\n') + 1
	if end == 0 {
		return 0, nil
	}
	if string(buf[:end]) != "grant\n" {
		return 0, fmt.Errorf("line %q", buf[:end])
	}
	e.heard[conn]++
	t.Done(conn, 1)
	t.Say((conn+1)%len(e.heard), []byte("grant\n")) // another connection: its request must leave as well
	return end, nil
}

// A service of any protocol can be talked to: replies come whole though they arrive in parts, and no request stays behind.
func TestTalk(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() { // ends with the listener
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			go func() { // ends with its connection
				defer c.Close()
				for some := make([]byte, 3); ; {
					n, err := c.Read(some)
					if err != nil {
						return
					}
					if _, err := c.Write(some[:n]); err != nil {
						return
					}
				}
			}()
		}
	}()
	e := &echoes{heard: make([]int, 5)}
	talk, err := TalkTo(Target{Addr: l.Addr().String(), Greet: func(net.Conn) error { return nil }}, len(e.heard), e)
	if err != nil {
		t.Fatal(err)
	}
	defer talk.Close()
	r, err := talk.Run(CPUOf(os.Getpid()), 0, 300*time.Millisecond)
	for end := time.Now().Add(realtime.Hang); err == nil && slices.Contains(e.heard, 0) && time.Now().Before(end); {
		err = talk.talk(10 * time.Millisecond) // replies may come after the window, and still count
		r.Grants = talk.result.Grants
	}
	if err != nil || r.Grants == 0 || r.ServerCores == 0 || slices.Contains(e.heard, 0) {
		t.Errorf("%d grants, %.2f cores, %v by connection: %v", r.Grants, r.ServerCores, e.heard, err)
	}
}
