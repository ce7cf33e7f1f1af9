package eventloop

import (
	"net"
	"slices"
	"testing"
	"time"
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
				k.hit()
				continue
			}
			now += timeSlice
			lost += timeSlice
			k.missed(now)
		}
		if share := float64(lost) / float64(now); share == 0 || share > c.most {
			t.Errorf("%s: %.4f of the time was lost, want some and at most %v", name, share, c.most)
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
		before := lone.lockstep(4 * lockstepReads)
		other.send(acquire(round, "other"))
		lone.lockstep(2 * mostOvertaken)
		overtaken = append(overtaken, other.granted(round, "other")-before-1) // the host's tokens count its grants
	}
	slices.Sort(overtaken)
	if overtaken[rounds/2] > mostOvertaken {
		t.Errorf("requests of the lone client that overtook one of the other: %v", overtaken)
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
		c.lockstep(4 * lockstepReads)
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
		c.lockstep(4 * lockstepReads)
		c.Close()
	}
	until(t, "all sessions have ended", time.Minute, func() bool { return len(r.h.all("disconnected")) == clients })
}
