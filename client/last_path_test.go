package client

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

// The first releases are cut, so Close has to connect and log in again.
func TestCloseReleasesExactlyItsOwnGrants(t *testing.T) {
	play(t, "a:1", "", func(s *stage) {
		s.ready()
		s.hold("seat-1")
		s.hold("seat-12").Leave()
		s.hold("seat-123")
		s.hold("seat-1")
		logins := len(s.saw("a:1", "login"))
		s.do("on release x2: cut")
		s.is(s.Close())
		if got, want := s.released("a:1"), []string{"1 seat-1", "3 seat-123", "4 seat-1"}; !slices.Equal(got, want) {
			s.Errorf("released %q, want %q", got, want)
		}
		later := s.saw("a:1", "login")[logins:]
		if len(later) == 0 || later[0].Text != "right" {
			s.Errorf("the logins during Close are %+v", later)
		}
	})
}

// The server restarts without its state just before Close, so the ticket's token may be another holder's.
func TestCloseSendsNoTokenToAnotherSequence(t *testing.T) {
	for _, successor := range []string{"hello sequence=2", "hello sequence=4294967297", "hello sequence=2 flags=0", "places off"} {
		stageIt(t, "a:1", "hello sequence=1 flags=3", true, func(s *stage) {
			s.ready()
			s.hold("k")
			s.do(successor)
			s.do("now cut")
			synctest.Wait()
			_ = s.Close() // it fails unless the new server has reported the loss
			if got := s.released("a:1"); len(got) > 0 {
				s.Errorf("after %q, Close released %q", successor, got)
			}
		})
	}
}

func TestCloseVerifiesTheServer(t *testing.T) {
	for name, c := range map[string]struct {
		host     string
		stranger bool
		want     []error
	}{
		"the same server": {"lock.example.com", false, nil},
		"another host":    {"block.example.com", false, []error{ErrReleaseUnconfirmed}},
		"another CA":      {"lock.example.com", true, []error{ErrReleaseUnconfirmed}},
	} {
		t.Run(name, func(t *testing.T) {
			front := &tlsFront{hosts: []string{"lock.example.com"}}
			stageIt(t, "lock.example.com:1", "", true, func(s *stage) {
				s.ready()
				s.hold("k")
				time.Sleep(time.Second)
				logins := len(s.saw("lock.example.com:1", "login"))
				front.present(nil, c.host)
				if c.stranger {
					front.present(authority.New(), c.host)
				}
				s.do("now cut")
				synctest.Wait()
				s.is(s.Close(), c.want...)
				loggedIn := len(s.saw("lock.example.com:1", "login")) > logins
				if loggedIn != (c.want == nil) {
					s.Errorf("Close logged in: %t", loggedIn)
				}
			}, front.option)
		})
	}
}
