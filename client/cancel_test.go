package client

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"time"
)

func TestTimeoutIsDefiniteOnASlowLink(t *testing.T) {
	for _, c := range []struct {
		name                       string
		handshake, roundTrip, took time.Duration // in milliseconds
		connected                  bool
	}{
		{"250 ms", 250, 250, 900, true},
		{"390 ms", 390, 390, 900, true},
		{"sent near the deadline", 530, 250, 780, false},
		{"still connecting", 250, 250, 900, false},
		{"only the handshake is slow", 390, 10, 810, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			script := fmt.Sprintf("on question always: delay %dms; hello\non acquire: delay %dms; queued\non acquire: delay %[2]dms; timeout",
				c.handshake, c.roundTrip)
			placed(t, "a:1", script, func(s *stage) {
				if c.connected {
					s.ready()
				}
				o := <-s.start(background, "k", Wait(time.Second))
				s.is(o.err, ErrTimeout)
				if o.took != c.took*time.Millisecond {
					s.Errorf("returned after %v, want %d ms", o.took, c.took)
				}
			})
		})
	}
}

func TestOutageIsReportedWhenTheContextEndsTheWait(t *testing.T) {
	play(t, "a:1", "on connect always: cut", func(s *stage) {
		timed, stop := context.WithTimeout(background, time.Second)
		defer stop()
		s.is((<-s.start(timed, "k")).err, ErrTimeout, ErrNotConnected, context.DeadlineExceeded)

		canceled, cancel := context.WithCancel(background)
		time.AfterFunc(time.Second, cancel)
		s.is((<-s.start(canceled, "k")).err, ErrCanceled, ErrNotConnected, context.Canceled)
	})
	placed(t, "a:1", "on acquire: queued\non acquire: timeout", func(s *stage) {
		s.ready()
		timed, stop := context.WithTimeout(background, time.Second)
		defer stop()
		err := (<-s.start(timed, "k")).err
		s.is(err, ErrTimeout, context.DeadlineExceeded)
		if errors.Is(err, ErrNotConnected) || errors.Is(err, ErrNoLeader) {
			s.Errorf("a taken key looks like an outage: %v", err)
		}
	})
}
