package client

import (
	"fmt"
	"testing"
	"time"
)

func TestTimeoutIsDefiniteOnASlowLink(t *testing.T) {
	for _, hello := range []string{"hello capabilities=3", "timeout"} { // the latter is a server that predates the hello
		for _, c := range []struct {
			name                       string
			handshake, roundTrip, took time.Duration // in milliseconds
			connected                  bool
		}{
			{"250 ms", 250, 250, 900, true},
			{"390 ms", 390, 390, 900, true},
			{"sent near the deadline", 530, 250, 800, false},
			{"still connecting", 250, 250, 900, false},
			{"only the handshake is slow", 390, 10, 810, true},
		} {
			t.Run(hello+"/"+c.name, func(t *testing.T) {
				script := fmt.Sprintf("on question always: delay %dms; %s\non acquire: delay %dms; queued\non acquire: delay %[3]dms; timeout",
					c.handshake, hello, c.roundTrip)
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
}
