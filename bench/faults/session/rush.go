package session

import (
	"bytes"
	"fmt"
	"time"
)

// Rush acquires that many new, long keys at one place in a single write, so that they share a
// large log entry. It returns when all have an outcome, or after the given time.
func (c *Crew) Rush(place, keys int, within time.Duration) {
	p := c.route.Places[place]
	s, err := c.dialer.Dial(p.Addr, p.Node())
	if err != nil {
		return
	}
	defer s.Close()
	s.cork()
	var calls []*Call
	for range keys {
		call, err := s.Acquire(fmt.Sprintf("%s/rush/%0100d", c.load.Prefix, c.probes.Add(1)), 0, time.Second, false)
		if err != nil {
			return
		}
		calls = append(calls, call)
	}
	s.uncork()
	over := time.After(within)
	for _, call := range calls {
		select {
		case <-call.Done:
		case <-over:
			return
		}
	}
}

// cork holds back all requests until uncork.
func (s *Session) cork() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.corked = &bytes.Buffer{}
}

func (s *Session) uncork() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.write(s.corked.Bytes())
	s.corked = nil
}
