package client

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// follows fails unless the last acquire came on a connection that had already carried a release of
// each of these keys.
func (s *stage) follows(released ...string) {
	s.Helper()
	events := s.saw("a:1", "acquire", "release")
	last := len(events) - 1
	for events[last].Event == "release" {
		last--
	}
	var before []string
	for _, e := range events[:last] {
		if e.Event == "release" && e.Conn == events[last].Conn {
			before = append(before, e.Key)
		}
	}
	for _, key := range released {
		if !slices.Contains(before, key) {
			s.Errorf("the acquire of %s did not follow the release of %s: %+v", events[last].Key, key, events)
		}
	}
}

// others makes requests for unrelated keys, which move the broker's choice of a connection on.
func (s *stage) others(count int) {
	for range count {
		s.pass(50 * time.Millisecond)
		s.hold("other")
	}
}

func TestAcquireFollowsClose(t *testing.T) {
	for between := range 3 {
		play(t, "a:1", "on release: delay 1s; released", func(s *stage) {
			s.ready()
			s.is(s.hold("k").Close())
			s.others(between)
			_, err := s.acquire("k", Wait(0))
			s.is(err)
			s.follows("k")
		})
	}
}

func TestKeySetFollowsClose(t *testing.T) {
	for _, c := range []struct {
		closed []string // the keys of each ticket
		next   string
		want   []string // a release names the first key of its set
	}{
		{[]string{"a b"}, "b", []string{"a"}},
		{[]string{"b"}, "a b", []string{"b"}},
		{[]string{"a c"}, "b c", []string{"a"}},
		{[]string{"a", "b d", "c"}, "a c d", []string{"a", "b", "c"}},
	} {
		for between := range 3 {
			placed(t, "a:1", "on release always: delay 1s; released", func(s *stage) {
				s.ready()
				for _, keys := range c.closed {
					ticket, err := s.AcquireAll(background, strings.Fields(keys), Work(0))
					s.is(err)
					s.is(ticket.Close())
					s.others(between)
				}
				_, err := s.AcquireAll(background, strings.Fields(c.next), Work(0), Wait(0))
				s.is(err)
				s.follows(c.want...)
			})
		}
	}
}

func TestAcquireFollowsCloseToTheNextConnection(t *testing.T) {
	t.Run("cut during the write", func(t *testing.T) {
		play(t, "a:1,b:1", "b:1> on connect always: cut", func(s *stage) {
			s.pass(time.Second)
			ticket := s.hold("k")
			s.fill("a:1")
			s.is(ticket.Close())
			synctest.Wait()
			next := s.start(background, "k", Wait(0))
			synctest.Wait()
			s.do("a:1> now error bad_request")
			s.is((<-next).err)
			s.follows("k")
		})
	})
	t.Run("silent", func(t *testing.T) {
		play(t, "a:1", "on release first: silence\non release second always: delay 1s; released", func(s *stage) {
			s.ready()
			first, second := s.hold("first"), s.hold("second")
			s.is(first.Close())
			s.pass(time.Second)
			s.is(second.Close())
			s.pass(releaseRetry - time.Second/2)
			_, err := s.acquire("second", Wait(0))
			s.is(err)
			s.follows("second")
		})
	})
}

func TestOtherKeysDoNotFollowClose(t *testing.T) {
	play(t, "a:1", "on release: delay 1s; released", func(s *stage) {
		s.ready()
		s.is(s.hold("k").Close())
		s.others(2)
		if others := s.saw("a:1", "acquire")[1:]; others[0].Conn == others[1].Conn {
			t.Errorf("unrelated acquires used one connection: %+v", others)
		}
		s.pass(time.Second)
		s.mu.Lock()
		defer s.mu.Unlock()
		if len(s.returns.keys) != 0 {
			t.Errorf("%v are still counted after their release", s.returns.keys)
		}
	})
}
