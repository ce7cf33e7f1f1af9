package eventloop

import (
	"strings"
	"testing"
	"time"
)

// A client that stops reading, with less sent than may be kept, is closed when the kernel has taken nothing for 5 s.
func TestStalls(t *testing.T) {
	t.Parallel()
	r := start(t, func(_ *Config, h *fakeHost) { h.quiet = true })
	c := r.dial()
	_, before := c.press(r.e, strings.Repeat("k", 128))
	until(t, "the close", time.Minute, func() bool { return r.e.Stats().SlowCloses == 1 })
	if took := time.Since(before); took < stallTimeout-300*time.Millisecond {
		t.Errorf("closed after %v", took)
	}
}

// The wall clock sets no upper bound for that close, because the loop does not count the time in which it was held up.
func TestAStallEndsAfterExactlyFiveSeconds(t *testing.T) {
	r := start(t, func(c *Config, h *fakeHost) { c.Loops = 1; h.quiet = true })
	r.dial().press(r.e, strings.Repeat("k", 128))
	closes := make(chan [2]uint64, 1)
	r.e.onLoops(func(l *loop) {
		var counted [2]uint64
		defer func() { closes <- counted }()
		if len(l.stalled) != 1 {
			return
		}
		s := l.stalled[0]
		s.measure()
		since := s.stall.since
		for i, stalled := range []time.Duration{5*time.Second - 1, 5 * time.Second} {
			l.now = since + stalled
			l.pollAt = l.now
			l.poll()
			counted[i] = l.n.slow.Load()
		}
	})
	if got := <-closes; got != [2]uint64{0, 1} {
		t.Errorf("closes just before and at 5 s: %v", got)
	}
}
