package raftglue

import (
	"strings"
	"testing"
	"time"
)

func TestASlowReplyIsNoSkew(t *testing.T) {
	for remote, want := range map[int64]time.Duration{70: -30, 100: 0, 150: 0, 200: 0, 205: 5} {
		if got := provenSkew(100, remote, 200); got != want {
			t.Errorf("a clock at %d during 100..200: skew %d, want %d", remote, got, want)
		}
	}
}

func TestTheLeaderMeasuresClockSkew(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		ahead := []time.Duration{0, 2 * time.Hour, 300 * time.Millisecond}
		w.edit = func(slot int, c *Config) { c.clockAhead = ahead[slot] }
		defer w.stopAll()
		w.serve()
		wait(2 * time.Second)
		s := w.led().Status()
		for _, m := range s.Members {
			if want := ahead[m.Slot] - ahead[s.Slot]; !m.ClockKnown || m.ClockSkew != want {
				t.Errorf("slot %d: skew %v (known: %v), want %v", m.Slot, m.ClockSkew, m.ClockKnown, want)
			}
		}
		warnings := 1
		if s.Slot == 1 {
			warnings = 2
		}
		if got := strings.Count(s.String(), "the clock of slot"); got != warnings || !w.allReady() {
			t.Errorf("want %d warnings and ready members:\n%s", warnings, w.describe())
		}
	})
}
