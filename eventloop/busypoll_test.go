package eventloop

import (
	"bytes"
	"net"
	"runtime"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/busypoll"
)

// step is one read: whose it is, how long after the previous reply it comes, and how many replies it produces.
type step struct {
	session SessionID
	gap     time.Duration
	replies int
}

// polled plays 10,000 reads, and returns the share that was followed by a poll.
func polled(next func(i int) step) float64 {
	const reads = 10_000
	var k lockstep
	var now time.Duration
	polls := 0
	for i := range reads {
		s := next(i)
		now += s.gap
		if k.observe(s.session, s.replies, now, now) {
			polls++
		}
	}
	return float64(polls) / reads
}

func TestOnlyALoneClientInLockstepIsPolled(t *testing.T) {
	const quick = 20 * time.Microsecond
	for name, next := range map[string]func(int) step{
		"a slow client":               func(int) step { return step{1, time.Millisecond, 1} },
		"short bursts":                func(i int) step { return step{1, quick + time.Duration(i%10/9)*time.Second, 1} },
		"two clients":                 func(i int) step { return step{SessionID(1 + i%2), quick, 1} },
		"a pipeline":                  func(int) step { return step{1, quick, 16} },
		"replies that await a commit": func(int) step { return step{1, quick, 0} },
		"acquires that await one":     func(i int) step { return step{1, quick, i % 2} },
	} {
		if polls := polled(next); polls != 0 {
			t.Errorf("%s: polled after %.3f of the reads, want never", name, polls)
		}
	}
	withDelays := func(i int) step { return step{1, quick + time.Duration(i%50/49)*time.Millisecond, 1} }
	if polls := polled(withDelays); polls < 0.97 {
		t.Errorf("a lone client that is sometimes late was polled after %.3f of its reads, want nearly all", polls)
	}
	withGathering := func(i int) step { return step{1, quick, min(i%gatherPause, 1)} }
	if polls := polled(withGathering); polls < 0.97 {
		t.Errorf("a lone client was polled after %.3f of its reads, want nearly all", polls)
	}
}

// On a busy machine, a poll that yields loses the core for a whole time slice.
func TestMissedPollsCostLittle(t *testing.T) {
	const timeSlice = 3 * time.Millisecond
	for name, c := range map[string]struct {
		missEvery int
		most      float64
	}{"every poll misses": {1, 0.005}, "every other poll misses": {2, 0.05}} {
		var k lockstep
		var now, lost time.Duration
		for polls := 0; now < time.Minute; now += busyPollWindow / 2 {
			if !k.observe(1, 1, now, now) {
				continue
			}
			polls++
			if polls%c.missEvery != 0 {
				k.Hit()
				continue
			}
			now += timeSlice
			lost += timeSlice
			k.Missed(now)
		}
		if share := float64(lost) / float64(now); share == 0 || share > c.most {
			t.Errorf("%s: %.4f of the time was lost, want some and at most %v", name, share, c.most)
		}
	}
}

// handoffs plays the holders of a hot key, each of whom releases after a time, for a minute. It returns the share of the handoffs that
// were followed by a poll, and the share of the time that was spent on polls that missed.
func handoffs(hold func(i int) time.Duration, stranger func(i int) bool) (polls, wasted float64) {
	const holders = 64
	var k lockstep
	var now, lost time.Duration
	i := 0
	for ; now < time.Minute; i++ {
		if stranger(i) {
			k.grantee = 0
			k.observe(holders+1, 1, now, now)
		}
		k.grantee = SessionID(1 + (i+1)%holders)
		if k.observe(SessionID(1+i%holders), 3, now, now) { // released, queued and granted
			polls++
			if hold(i) > busyPollWindow {
				lost += busyPollWindow
				k.Missed(now + busyPollWindow)
			} else {
				k.Hit()
			}
		}
		now += hold(i)
	}
	return polls / float64(i), float64(lost) / float64(now)
}

func TestOnlyPromptHoldersArePolled(t *testing.T) {
	const quick = 50 * time.Microsecond
	slowEvery := func(n int) func(int) time.Duration {
		return func(i int) time.Duration {
			if i%n == 0 {
				return busyPollWindow + time.Microsecond
			}
			return quick
		}
	}
	prompt := func(int) time.Duration { return quick }
	alone := func(int) bool { return false }
	if polls, _ := handoffs(prompt, alone); polls < 0.99 {
		t.Errorf("prompt holders were polled after %.3f of the handoffs, want nearly all", polls)
	}
	if polls, _ := handoffs(prompt, func(i int) bool { return i%10 == 0 }); polls != 0 {
		t.Errorf("beside another client, holders were polled after %.3f of the handoffs, want never", polls)
	}
	for n := 1; n <= busypoll.LockstepReads; n++ {
		if polls, _ := handoffs(slowEvery(n), alone); polls != 0 {
			t.Errorf("one holder in %d is slow: polled after %.3f of the handoffs, want never", n, polls)
		}
	}
	for _, n := range []int{17, 20, 33, 100, 1000} {
		if _, wasted := handoffs(slowEvery(n), alone); wasted > 1.0/busypoll.MissPenalty {
			t.Errorf("one holder in %d is slow: missed polls took %.3f of the time", n, wasted)
		}
	}
}

func polling(t *testing.T) *rig {
	return start(t, func(c *Config, _ *fakeHost) {
		c.Loops = 1
		c.BusyPoll = true
	})
}

// lockstep sends that many requests, each after the previous reply, and returns the last token.
func (c *client) lockstep(requests uint64) (token uint64) {
	for owner := range requests {
		c.send(acquire(owner, "lone"))
		token = c.granted(owner, "lone")
	}
	return token
}

// A poll that never returned to gnet would last until the lone client happens to be late, typically for hundreds of requests.
func TestBusyPollingStarvesNobody(t *testing.T) {
	const rounds, mostOvertaken = 21, 100
	r := polling(t)
	lone := r.dial()
	other := r.dial()
	var overtaken []uint64
	for round := range uint64(rounds) {
		before := lone.lockstep(4 * busypoll.LockstepReads)
		other.send(acquire(round, "other"))
		lone.lockstep(2 * mostOvertaken)
		overtaken = append(overtaken, other.granted(round, "other")-before-1) // the host's tokens count its grants
	}
	slices.Sort(overtaken)
	if overtaken[rounds/2] > mostOvertaken {
		t.Errorf("requests of the lone client that overtook one of the other: %v", overtaken)
	}
}

// relayed returns clients among which a key circulates. An acquire of "hot" stands for a release, and its owner names the next holder.
func relayed(t *testing.T, clients int) (*rig, []*client) {
	r := polling(t)
	var ring []*client
	for i := range clients {
		ring = append(ring, r.dial())
		ring[i].lockstep(1)
	}
	sessions := r.h.all("acquire")
	r.h.set(func() {
		r.h.onAcquire = func(s SessionID, a *codec.Request) *codec.Reply {
			r.h.token++
			reply := codec.Reply{Kind: codec.Granted, ID: a.ID, Token: r.h.token, Key: bytes.Clone(a.Key)}
			if string(a.Key) != "hot" {
				return &reply
			}
			next := sessions[a.ID].s
			r.h.replies[0] = append(r.h.replies[0], queued{s, codec.Reply{Kind: codec.Released, Key: reply.Key}}, queued{next, reply})
			return nil
		}
	})
	return r, ring
}

// relay hands the key on for so many laps, and returns the last token.
func relay(ring []*client, laps int) (token uint64) {
	for i := range laps * len(ring) {
		holder := ring[i%len(ring)]
		next := uint64((i + 1) % len(ring))
		holder.send(acquire(next, "hot"))
		token = ring[next].granted(next, "hot")
		holder.wantFrame("R\x00\x00\x00\x00\x00\x00\x00\x00hot")
	}
	return token
}

func TestPollingHoldersStarvesNobody(t *testing.T) {
	const holders, rounds, mostOvertaken = 4, 21, 100
	r, ring := relayed(t, holders)
	other := r.dial()
	var overtaken []uint64
	for round := range uint64(rounds) {
		before := relay(ring, busypoll.LockstepReads)
		other.send(acquire(round, "other"))
		relay(ring, 2*mostOvertaken/holders)
		overtaken = append(overtaken, other.granted(round, "other")-before-1)
	}
	slices.Sort(overtaken)
	if overtaken[rounds/2] > mostOvertaken {
		t.Errorf("handoffs that overtook a request of another client: %v", overtaken)
	}
}

// The test occupies the loop, so only a poll can read. It sets the loop's clock, so no delay of its own makes a request late.
func TestAPollReadsOnlyAHolderThatIsNotPaused(t *testing.T) {
	for name, c := range map[string]struct {
		pause    func(s *session, on bool)
		overtime bool // directReadTime has passed
		reads    bool
	}{
		"a prompt holder":            {pause: func(*session, bool) {}, reads: true},
		"after directReadTime":       {pause: func(*session, bool) {}, overtime: true},
		"the host has no room":       {pause: func(s *session, on bool) { s.blocked = on }},
		"it does not read replies":   {pause: func(s *session, on bool) { s.slow = on }},
		"it has used up its share":   {pause: func(s *session, on bool) { s.deferred = on }},
		"its grant is not written":   {pause: func(s *session, on bool) { s.stall = map[bool]*stall{true: {}}[on] }},
		"it has sent a faulty frame": {pause: func(s *session, on bool) { s.state = map[bool]state{true: faulted, false: authenticated}[on] }},
	} {
		r, ring := relayed(t, 2)
		sessions := r.h.all("acquire")
		occupied := make(chan struct{})
		sent := make(chan struct{})
		read := make(chan bool, 1) // the loop must not wait for a test that has failed
		r.settled()
		r.e.onLoops(func(l *loop) {
			releaser, holder := l.find(sessions[0].s), l.find(sessions[1].s)
			close(occupied)
			<-sent
			for !readable(holder.c.Fd()) {
				busypoll.YieldCore()
			}
			now, before := l.now, l.n.bytesIn.Load()
			l.now += time.Hour
			if c.overtime {
				l.now = now - time.Hour
			}
			l.lockstep = lockstep{expected: releaser.id}
			for range busypoll.LockstepReads + 1 {
				l.lockstep.observe(releaser.id, 1, l.now, l.now)
			}
			l.lockstep.grantee = holder.id
			l.turns.replies = 2
			c.pause(holder, true)
			l.busyPoll(releaser)
			c.pause(holder, false)
			l.now = now
			read <- l.n.bytesIn.Load() > before
		})
		<-occupied
		_, err := ring[1].Write(acquire(7, "next"))
		close(sent)
		if err != nil {
			t.Fatal(err)
		}
		if got := <-read; got != (c.reads && runtime.GOOS == "linux" && r.e.cfg.BusyPoll) {
			t.Errorf("%s: read by the poll: %v", name, got)
		}
		ring[1].granted(7, "next")
	}
}

// The poll reads the start of the pipeline, and gnet the rest.
func TestAPipelineAfterLockstepStaysInOrder(t *testing.T) {
	c := polling(t).dial()
	const requests = directReadBytes / 8
	var pipeline []byte
	for owner := range uint64(requests) {
		pipeline = append(pipeline, acquire(owner, "piped")...)
	}
	for range 20 {
		c.lockstep(4 * busypoll.LockstepReads)
		c.send(pipeline)
		for owner := range uint64(requests) {
			c.granted(owner, "piped")
		}
	}
}

// The poll may consume the socket's error, which gnet then never sees.
func TestAnEndInLockstepIsNoticed(t *testing.T) {
	const clients = 20
	r := polling(t)
	for i := range clients {
		c := r.dial()
		if i%2 == 0 {
			_ = c.Conn.(*net.TCPConn).SetLinger(0)
		}
		c.lockstep(4 * busypoll.LockstepReads)
		c.Close()
	}
	until(t, "all sessions have ended", time.Minute, func() bool { return len(r.h.all("disconnected")) == clients })
}
