package server

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/eventloop"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// wakeLimit is how long a test waits for what has to come: only a lost wake-up takes that long.
const wakeLimit = realtime.Hang

// desk is a decider with its host and simulated loops in the place of gnet's.
type desk struct {
	t       testing.TB
	h       *host
	decider *decider
	kicks   []chan struct{} // one cell each: a loop that is kicked reads all that is there
	held    *heldRecords    // nil: every record is committed at once
}

// heldRecords is a committer that keeps records until the test commits them, as Raft does. Under the turn.
type heldRecords struct{ records []*locktable.Record }

func (c *heldRecords) propose(_ time.Duration, r *locktable.Record) {
	var kept locktable.Record
	if err := locktable.DecodeRecord(locktable.AppendRecord(nil, r), &kept); err != nil {
		panic(err) // a record that its own package cannot read
	}
	c.records = append(c.records, &kept)
}

type deskSizes struct {
	loops, requests, replies int
	limits                   locktable.Limits
	hold                     bool
	grace                    time.Duration
}

// newDesk makes a desk whose table leads. Its decider runs once run is called.
func newDesk(t testing.TB, size deskSizes) *desk {
	t.Helper()
	if size.limits.MaxKeys == 0 {
		size.limits = locktable.Limits{MaxKeys: 1 << 20, MaxWaiters: 1 << 17, MaxTotalWaiters: 1 << 17}
	}
	size.limits.MaxRecords, size.limits.MaxEntries = maxRecords, maxEntries
	d := &desk{t: t, h: newSizedHost(size.loops, size.requests, size.replies)}
	d.decider = newDecider(d.h, size.limits, 1)
	d.h.decide = d.decider.decideHere
	for range size.loops {
		d.kicks = append(d.kicks, make(chan struct{}, 1))
	}
	d.decider.kick = func(loop int) {
		select {
		case d.kicks[loop] <- struct{}{}:
		default:
		}
	}
	d.decider.commitBy(alone{d.decider.table})
	if size.hold {
		d.held = &heldRecords{}
		d.decider.commitBy(d.held)
	}
	d.decider.table.Commit(0, d.decider.table.Begin(0, locktable.Proposer{Stint: 1}, locktable.StartTerms{FirstToken: 1, Grace: size.grace}))
	return d
}

func (d *desk) run() {
	go d.decider.run() // ends with the test
	d.t.Cleanup(func() {
		close(d.decider.quit)
		<-d.decider.ended
	})
}

// What a loop hands over after the batch has looked at the clock may have been read long after that look: a decider that
// is held up in between must not count its wait from there.
func TestNoWaitCountsFromBeforeItWasRead(t *testing.T) {
	d := newDesk(t, deskSizes{loops: 1, requests: 16, replies: 16})
	holder, waiter := eventloop.NewSessionID(0, 0, 1), eventloop.NewSessionID(0, 1, 1)
	l := &simLoop{d: d, todo: []offer{acquireOf(holder, 1, "k", 0, time.Hour)}}
	d.h.decide = func() {} // the loop leaves it to others
	l.offerAll()
	clock, held := time.Second, false // of the desk
	d.decider.now = func() time.Duration {
		was := clock
		if !held { // the batch's look; three seconds later the loop reads a request
			held = true
			clock += 3 * time.Second
			l.todo = []offer{acquireOf(waiter, 2, "k", 10*time.Second, time.Hour)}
			l.offerAll()
		}
		return was
	}
	at := func(now time.Duration) int {
		clock = now
		for d.decider.round() {
		}
		l.read()
		return len(l.got)
	}
	if n := at(clock); n != 1 {
		t.Fatalf("said %v, want one grant", l.got)
	}
	// A wait ends early by at most 100 ms, PROTOCOL.md section 3.
	if n := at(4*time.Second + 9900*time.Millisecond); n != 1 {
		t.Errorf("the wait of 10 s ended early: %v", l.got)
	}
	if n := at(4*time.Second + 10*time.Second); n != 2 {
		t.Errorf("the wait of 10 s has not ended: %v", l.got)
	}
}

// Leases end in time also when each round brings as many new ones as fit.
func TestLeasesEndUnderFullBatches(t *testing.T) {
	const perSecond, lease = 400_000, 100 * time.Millisecond
	d := newDesk(t, deskSizes{loops: 2, requests: 512, replies: 1024})
	d.h.decide = func() {}
	loops := []*simLoop{{d: d}, {d: d, i: 1}}
	clock, keys := time.Duration(0), 0
	d.decider.now = func() time.Duration { return clock }
	for ; clock < 5*lease; clock += 2 * batchMost * time.Second / perSecond {
		for i, l := range loops {
			l.todo, l.got = l.todo[:0], l.got[:0]
			for range batchMost {
				keys++
				l.todo = append(l.todo, acquireOf(eventloop.NewSessionID(i, 0, 1), uint64(keys), fmt.Sprint(keys), 0, lease))
			}
			l.offerAll()
		}
		d.decider.round()
		for _, l := range loops {
			l.read()
		}
	}
	if got, want := d.decider.table.Counts().Held, int(perSecond*lease.Seconds()); got > want*11/10 {
		t.Errorf("%d keys are held of %d, want %d", got, keys, want)
	}
}

// settle returns once all submitted requests have been processed. A job cannot show that: it runs before the requests of its round.
func (d *desk) settle() {
	for pending := true; pending; {
		d.decider.do(func() { pending = d.h.waiting() })
	}
}

// commit commits the oldest record that is held, and says whether there was one.
func (d *desk) commit() (did bool) {
	d.decider.call(func() {
		if did = len(d.held.records) > 0; did {
			r := d.held.records[0]
			d.held.records = d.held.records[1:]
			d.decider.table.Commit(d.decider.now(), r)
		}
	})
	return did
}

// mustCommit commits the oldest record, once there is one.
func (d *desk) mustCommit() {
	d.t.Helper()
	for end := time.Now().Add(wakeLimit); !d.commit(); {
		if time.Now().After(end) {
			d.t.Fatalf("no record to commit in %v", wakeLimit)
		}
		runtime.Gosched()
	}
}

// said is a reply as a loop got it.
type said struct {
	session eventloop.SessionID
	kind    codec.Kind
	id      uint64
	token   uint64
	key     string
	at      time.Time
}

// simLoop does what an event loop does with its host: offers until there is no room, and then waits to be kicked.
type simLoop struct {
	d    *desk
	i    int
	todo []offer
	got  []said
}

type offer struct {
	s eventloop.SessionID
	r codec.Request
	// leave: not a request, but a Leave.
	leave bool
}

// flushAfter is after how many requests an event loop flushes, although it has more.
const flushAfter = 512

func (l *simLoop) offerAll() {
	for n := 1; len(l.todo) > 0; n++ {
		o := &l.todo[0]
		if o.leave {
			l.d.h.Leave(o.s)
		} else if !l.d.h.Request(o.s, &o.r) {
			break
		}
		l.todo = l.todo[1:]
		if n%flushAfter == 0 {
			l.d.h.Flush(l.i)
		}
	}
	l.d.h.Flush(l.i)
}

func (l *simLoop) read() {
	taken := false
	for {
		s, r, ok := l.d.h.NextReply(l.i)
		if !ok {
			break
		}
		taken = true
		l.got = append(l.got, said{s, r.Kind, r.ID, r.Token, string(r.Key), time.Now()})
	}
	if taken {
		l.d.h.RepliesTaken(l.i)
	}
}

// until goes on until n replies have come since the loop was made; false: it was never kicked again.
func (l *simLoop) until(n int) bool {
	late := time.NewTimer(wakeLimit)
	defer late.Stop()
	for {
		l.offerAll()
		if len(l.got) >= n {
			return true
		}
		select {
		case <-l.d.kicks[l.i]:
			late.Reset(wakeLimit)
		case <-late.C:
			return false
		}
		l.read()
	}
}

// answersTo has what is proposed committed until a session has n answers, or in vain for wakeLimit, and returns them.
func (l *simLoop) answersTo(s eventloop.SessionID, n int) (of []said) {
	for end := time.Now().Add(wakeLimit); len(of) < n && time.Now().Before(end); {
		l.d.commit()
		l.read()
		of = of[:0]
		for _, g := range l.got {
			if g.session == s {
				of = append(of, g)
			}
		}
	}
	return of
}

func (l *simLoop) must(n int) []said {
	l.d.t.Helper()
	if !l.until(n) {
		l.d.t.Fatalf("loop %d has %d replies, want %d, and was not kicked for %v; %d requests not taken", l.i, len(l.got), n, wakeLimit, len(l.todo))
	}
	return l.got
}

func acquireOf(s eventloop.SessionID, id uint64, key string, wait, lease time.Duration) offer {
	return offer{s: s, r: codec.Request{Op: codec.Acquire, ID: id, Key: []byte(key), Wait: wait, Lease: lease}}
}

func releaseOf(s eventloop.SessionID, id, token uint64, key string) offer {
	return offer{s: s, r: codec.Request{Op: codec.Release, ID: id, Token: token, Key: []byte(key)}}
}

func wantSaid(t *testing.T, got said, kind codec.Kind, id uint64) {
	t.Helper()
	if got.kind != kind || got.id != id {
		t.Fatalf("got kind %d for id %d, want kind %d for id %d", got.kind, got.id, kind, id)
	}
}

// PROTOCOL.md section 3: a grant that was never handed to the socket layer is revoked, and the next waiter granted, at
// once; tokens have no gap.
func TestUndeliveredGrantGoesToTheNextWaiter(t *testing.T) {
	d := newDesk(t, deskSizes{loops: 1, requests: 64, replies: 64})
	d.run()
	first, second := eventloop.NewSessionID(0, 0, 1), eventloop.NewSessionID(0, 1, 1)
	l := &simLoop{d: d, todo: []offer{
		acquireOf(first, 1, "k", 0, time.Hour), acquireOf(second, 2, "k", time.Hour, time.Hour), releaseOf(second, 3, 99, "fence"),
	}}
	got := l.must(2)
	granted := got[0]
	if granted.kind != codec.Granted {
		granted = got[1]
	}
	wantSaid(t, granted, codec.Granted, 1)
	d.h.Disconnected(first)
	d.h.Undelivered(first, &codec.Reply{Kind: codec.Granted, Token: granted.token, Key: []byte("k")})
	got = l.must(3)
	wantSaid(t, got[2], codec.Granted, 2)
	if got[2].token != granted.token+1 {
		t.Errorf("next token is %d, want %d", got[2].token, granted.token+1)
	}
	l.todo = append(l.todo, releaseOf(second, 4, granted.token, "k"), releaseOf(second, 5, got[2].token, "k"))
	got = l.must(5)
	wantSaid(t, got[3], codec.NotHeld, 4)
	wantSaid(t, got[4], codec.Released, 5)
}

// A notice of an undelivered grant that is no longer held, or is another's, does nothing.
func TestUndeliveredNoticeThatComesLate(t *testing.T) {
	d := newDesk(t, deskSizes{loops: 1, requests: 64, replies: 64})
	d.run()
	s := eventloop.NewSessionID(0, 0, 1)
	l := &simLoop{d: d, todo: []offer{acquireOf(s, 1, "k", 0, time.Hour)}}
	first := l.must(1)[0].token
	l.todo = append(l.todo, releaseOf(s, 2, first, "k"))
	l.must(2)
	l.todo = append(l.todo, acquireOf(s, 3, "k", 0, time.Hour))
	second := l.must(3)[2].token
	d.h.Undelivered(s, &codec.Reply{Kind: codec.Granted, Token: first, Key: []byte("k")})
	l.todo = append(l.todo, releaseOf(s, 4, second, "k"))
	wantSaid(t, l.must(4)[3], codec.Released, 4)
}

// A session that ends while its grant is in flight: the grant is taken back once it has been committed, and the next
// waiter has the key.
func TestSessionEndsWithAGrantInFlight(t *testing.T) {
	d := newDesk(t, deskSizes{loops: 1, requests: 64, replies: 64, hold: true})
	d.run()
	first, second := eventloop.NewSessionID(0, 0, 1), eventloop.NewSessionID(0, 1, 1)
	l := &simLoop{d: d, todo: []offer{acquireOf(first, 1, "k", 0, time.Hour)}}
	l.offerAll()
	d.h.Disconnected(first)
	l.todo = []offer{acquireOf(second, 2, "k", time.Hour, time.Hour)}
	l.offerAll()
	d.settle() // a commit that precedes the disconnect is the case of TestUndeliveredGrantGoesToTheNextWaiter
	end := time.Now().Add(wakeLimit)
	for len(l.got) == 0 || l.got[len(l.got)-1].session != second {
		if time.Now().After(end) {
			t.Fatalf("the waiter behind a session that has ended was not granted: %v", l.got)
		}
		d.commit()
		l.offerAll()
		l.read()
	}
	wantSaid(t, l.got[len(l.got)-1], codec.Granted, 2)
}

// Leave: what is in flight is answered first, what is queued leaves without an answer, and then comes Left.
func TestLeaveAnswersWhatIsInFlightFirst(t *testing.T) {
	d := newDesk(t, deskSizes{loops: 1, requests: 64, replies: 64, hold: true})
	d.run()
	s, other := eventloop.NewSessionID(0, 0, 1), eventloop.NewSessionID(0, 1, 1)
	l := &simLoop{d: d, todo: []offer{acquireOf(other, 1, "l", 0, time.Hour)}}
	l.offerAll()
	d.mustCommit()
	l.must(1)
	l.todo = []offer{acquireOf(s, 2, "l", time.Hour, time.Hour), acquireOf(s, 3, "k", 0, time.Hour), {s: s, leave: true}}
	l.offerAll()
	l.todo = []offer{releaseOf(other, 4, 1<<40, "nobody")} // answered at once, behind all of that: a fence
	l.offerAll()
	d.settle()
	l.read()
	for _, g := range l.got[1:] {
		if g.session == s {
			t.Fatalf("answered before the commit: kind %d", g.kind)
		}
	}
	of := l.answersTo(s, 2)
	if len(of) != 2 || of[0].kind != codec.Granted || of[0].id != 3 || of[1].kind != codec.Left {
		t.Errorf("got %v, want the grant and then Left", of)
	}
}

// Loops take the turn while the decider falls asleep and wakes. Nothing may be lost in between: every command is
// answered, and deadlines that were set in a loop's own round fire.
func TestNoWakeUpIsLostBetweenLoopsAndDecider(t *testing.T) {
	seed := seeds.For(t)
	const loops = 6
	rounds := 1500
	if testing.Short() {
		rounds = 300
	}
	d := newDesk(t, deskSizes{loops: loops, requests: 16, replies: 4})
	d.run()
	holder := eventloop.NewSessionID(0, 0, 1)
	setup := &simLoop{d: d, todo: []offer{acquireOf(holder, 1, "held", 0, time.Hour)}}
	setup.must(1)
	var all sync.WaitGroup
	for i := range loops {
		all.Go(func() { // ends when it has been answered everything, or was not for wakeLimit
			r := rand.New(rand.NewPCG(seed, uint64(i)))
			l := &simLoop{d: d, i: i}
			s := eventloop.NewSessionID(i, 1, 1)
			for n := range rounds {
				sent := time.Now()
				wait := time.Duration(0)
				switch r.IntN(4) {
				case 0: // alone with a deadline: nothing else will wake anybody
					wait = time.Duration(1+r.IntN(3000)) * time.Microsecond
					l.todo = append(l.todo, acquireOf(s, uint64(n), "held", wait, time.Hour))
				case 1:
					l.todo = append(l.todo, acquireOf(s, uint64(n), "held", 0, time.Hour))
				case 2:
					l.todo = append(l.todo, releaseOf(s, uint64(n), 1<<40, fmt.Sprint("k", i)))
				default:
					l.todo = append(l.todo, acquireOf(s, uint64(n), fmt.Sprint("k", i, n), 0, time.Millisecond))
				}
				if !l.until(n + 1) {
					t.Errorf("loop %d, request %d (wait %v): not answered within %v", i, n, wait, wakeLimit)
					return
				}
				if took := time.Since(sent); took < wait || l.got[n].id != uint64(n) {
					t.Errorf("loop %d, request %d: answer to %d after %v, wait %v", i, n, l.got[n].id, took, wait)
				}
			}
		})
	}
	all.Wait()
}

// The decider is awake when a job is posted, and then finds the turn taken and falls asleep: whoever has the turn
// runs the job or wakes it. Nothing else may come that does: Raft, Stop and the admin pages wait for jobs.
func TestJobPostedWhileAnotherHasTheTurn(t *testing.T) {
	for _, at := range []string{"a loop", "call"} {
		t.Run(at, func(t *testing.T) {
			d := newDesk(t, deskSizes{loops: 1, requests: 16, replies: 16})
			ran, posted := false, false
			kick := d.decider.kick
			between := func() {
				if posted {
					return
				}
				posted = true
				d.decider.post(func() { ran = true }) // rings while nobody sleeps
				d.h.bell.Arm()                        // the decider goes to sleep
				if d.decider.turn.TryLock() {
					t.Fatal("nobody has the turn")
				}
			}
			if at == "call" {
				d.decider.call(between)
			} else {
				d.decider.kick = func(loop int) { kick(loop); between() }
				l := &simLoop{d: d, todo: []offer{releaseOf(eventloop.NewSessionID(0, 0, 1), 1, 1<<40, "k")}}
				l.offerAll()
			}
			if !posted {
				t.Fatal("no job was posted")
			}
			select {
			case <-d.h.bell.C():
			default:
				if !ran {
					t.Error("the job was not run, and nobody was woken for it")
				}
			}
		})
	}
}

// do and call run their function once, from many goroutines, while loops have their turns; do says false once the
// goroutine has ended.
func TestJobsRunOnce(t *testing.T) {
	d := newDesk(t, deskSizes{loops: 1, requests: 16, replies: 16})
	go d.decider.run() // ends below
	ran := 0           // under the turn
	var all sync.WaitGroup
	for i := range 8 {
		all.Go(func() { // ends with its jobs
			for range 500 {
				f := d.decider.do
				if i%2 == 0 {
					f = d.decider.call
				}
				if !f(func() { ran++ }) {
					t.Error("a job did not run")
				}
			}
		})
	}
	all.Wait()
	d.decider.call(func() {
		if ran != 4000 {
			t.Errorf("%d jobs ran, want 4000", ran)
		}
	})
	close(d.decider.quit)
	<-d.decider.ended
	if d.decider.do(func() { t.Error("a job ran after the end") }) {
		t.Error("do said that a job ran after the end")
	}
}
