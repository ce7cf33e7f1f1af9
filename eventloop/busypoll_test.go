package eventloop

import (
	"testing"
	"time"
)

// step is one read: whose it is, how long after the previous reply it comes, and how many replies it produces.
type step struct {
	session SessionID
	gap     time.Duration
	replies int
}

// polled plays 10,000 reads, and returns the share that was followed by a poll and the share of the time that missed polls took.
func polled(next func(i int) step) (polls, wasted float64) {
	const reads = 10_000
	var k lockstep
	var now time.Duration
	for i := range reads {
		s := next(i)
		now += s.gap
		if !k.observe(s.session, s.replies, now, now) {
			continue
		}
		polls++
		if next(i+1).gap <= busyPollWindow {
			k.hit()
			continue
		}
		k.missed(now + busyPollWindow)
		wasted += float64(busyPollWindow)
	}
	return polls / reads, wasted / float64(now)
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
		if polls, _ := polled(next); polls != 0 {
			t.Errorf("%s: polled after %.3f of the reads, want never", name, polls)
		}
	}
	withGathering := func(i int) step { return step{1, quick, min(i%gatherPause, 1)} }
	if polls, _ := polled(withGathering); polls < 0.97 {
		t.Errorf("a lone client was polled after %.3f of its reads, want nearly all", polls)
	}
}

func TestMissedPollsCostLittle(t *testing.T) {
	justTooSlow := func(int) step { return step{1, busyPollWindow + 10*time.Microsecond, 1} }
	if polls, wasted := polled(justTooSlow); polls == 0 || wasted > 0.002 {
		t.Errorf("polled after %.4f of the reads for %.4f of the time, want some polls and at most 0.002", polls, wasted)
	}
}

func TestBusyPollingStarvesNobody(t *testing.T) {
	t.Parallel()
	r := start(t, func(c *Config, _ *fakeHost) {
		c.Loops = 1
		c.BusyPoll = true
	})
	lone := r.dial()
	other := r.dial()
	for owner := range uint64(2000) {
		lone.send(acquire(owner, "lone"))
		lone.granted(owner, "lone")
		if owner%500 == 499 {
			other.send(acquire(owner, "other"))
			other.granted(owner, "other")
		}
	}
}
