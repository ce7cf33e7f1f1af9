package client

import (
	"context"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

const outdated = "list of servers is outdated"

// leading is the script of a server at addr that advertises name, leads, and names the members.
func leading(addr, name, members string) string {
	return fmt.Sprintf("%s> hello key=%s; raw \"P%s\\n\"\n", addr, name, members)
}

// nameMembers has the leader at addr tell its open connections of a change.
func (s *stage) nameMembers(addr, members string) {
	s.saw(addr)
	s.do(fmt.Sprintf(`%s> now raw "P%s\n"`, addr, members))
	s.saw(addr)
}

// kill ends the connections of a server, and refuses new ones.
func (s *stage) kill(addr string) {
	s.do(addr + "> on connect always: cut")
	s.do(addr + "> now cut")
	s.saw(addr)
}

func TestOpenConnectionLearnsOfNewMembers(t *testing.T) {
	long := strings.Repeat("c", 250) + ":1"
	placed(t, "a:1+b:1,"+long, leading("a:1", "a:1", "a:1 b:1")+long+"> hello", func(s *stage) {
		ticket := s.hold("k", Lease(3*time.Second), KeepAlive())
		s.nameMembers("a:1", "a:1 "+long)
		s.pass(time.Minute)
		if dials := s.saw(long, "connect"); len(dials) > 0 {
			t.Errorf("a member was dialed while the leader served: %+v", dials)
		}
		s.kill("a:1")
		s.pass(time.Minute)
		s.is(ticket.Context().Err())
		s.is(ticket.Release(background))
		if dials := s.saw("b:1", "connect"); len(dials) > 0 {
			t.Errorf("a former member was dialed: %+v", dials)
		}
	})
}

func TestMembersAreDialedWhenNoKnownAddressServes(t *testing.T) {
	for name, c := range map[string]struct {
		fault string
		took  time.Duration
	}{
		"dead":     {"on connect always: cut\nnow cut", 0},
		"frozen":   {"on connect always: stall\nnow stall", 2 * silenceLimit},
		"isolated": {"hello flags=0 key=a:1\non join always: error no_leader\nnow hello flags=0 key=a:1", 0},
	} {
		t.Run(name, func(t *testing.T) {
			placed(t, "a:1+b:1", leading("a:1", "a:1", "a:1 b:1")+"b:1> hello key=b:1", func(s *stage) {
				s.ready()
				for line := range strings.Lines(c.fault) {
					s.do("a:1> " + line)
				}
				s.saw("a:1")
				if o := <-s.start(background, "k", Wait(time.Minute)); o.err != nil || o.took != c.took {
					t.Errorf("%v after %v, want a grant after %v", o.err, o.took, c.took)
				}
			})
		})
	}
}

func TestRestrictedBrokerDialsNoMember(t *testing.T) {
	for _, restriction := range []Option{FollowLeader(false), Strict()} {
		stageIt(t, "a:1+b:1", leading("a:1", "a:1", "a:1 b:1")+"b:1> hello key=b:1", true, func(s *stage) {
			s.ready()
			s.kill("a:1")
			_, err := s.acquire("k", Wait(time.Minute))
			s.is(err, ErrNotConnected)
			if dials := s.saw("b:1", "connect"); len(dials) > 0 {
				t.Errorf("dialed %+v", dials)
			}
		}, restriction)
	}
}

var strangers = []string{"hello sequence=2", "hello sequence=2 flags=3", "hello sequence=0 flags=0", "places off"}

func TestReusedAddressIsNotUsed(t *testing.T) {
	for _, stranger := range strangers {
		for role, members := range map[string]string{"b:1": "a:1 b:1", "c:1": "a:1 c:1"} {
			t.Run(stranger+" at "+role, func(t *testing.T) {
				// a:1 is listed, b:1 is the leader that it names, and c:1 is known only as a member.
				script := "a:1> hello flags=0 key=a:1\na:1> on login: notice b:1\n" + leading("b:1", "b:1", "a:1 b:1 c:1")
				placed(t, "a:1+b:1,c:1", script, func(s *stage) {
					ticket := s.hold("k", Lease(time.Minute))
					s.nameMembers("b:1", members)
					s.do(role + "> " + stranger)
					for addr := range s.servers {
						if addr != role {
							s.kill(addr)
						}
					}
					s.do(role + "> now cut")
					s.saw(role)
					_, err := s.acquire("other", Wait(20*time.Second))
					s.is(err, ErrNotConnected)
					s.is(ticket.Context().Err())
				})
			})
		}
	}
}

// The member at b:1 neither leads nor fails, so its cluster may only be slow.
func TestFormerAddressWaitsWhileAMemberMayAnswer(t *testing.T) {
	for _, stranger := range strangers {
		for _, remnant := range []string{"hello flags=0 key=b:1", "on connect always: stall"} {
			t.Run(stranger+", "+remnant, func(t *testing.T) {
				placed(t, "a:1+b:1", leading("a:1", "a:1", "a:1")+"b:1> "+remnant, func(s *stage) {
					s.ready()
					s.nameMembers("a:1", "b:1")
					s.do("a:1> " + stranger)
					s.do("a:1> now cut")
					s.pass(goneAfter - time.Millisecond)
					if got := s.connections("a:1"); got != 2 {
						t.Errorf("%d connections before %v, want only the first two", got, goneAfter)
					}
					s.pass(2 * backoffLast)
					if got := s.connections("a:1"); got != 4 {
						t.Errorf("%d connections in the end, want two more", got)
					}
				})
			})
		}
	}
}

// connections counts those to addr that have become usable.
func (s *stage) connections(addr string) (count int) {
	s.telling.Lock()
	defer s.telling.Unlock()
	for _, e := range s.told {
		if e.What == Connected && e.Addr == addr {
			count++
		}
	}
	return count
}

// Every address but the listed one swallows connections. That one is a member's at first, so the others are dialed.
func TestBlackHolesDoNotDelayTheList(t *testing.T) {
	blackHoles := func(c *config) error {
		dial := c.dial
		c.dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			if addr == "lb:1" {
				return dial(ctx, network, addr)
			}
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return nil
	}
	for _, outage := range []time.Duration{0, time.Second, 5 * time.Second, 30 * time.Second} {
		stageIt(t, "lb:1", leading("lb:1", "lb:1", "lb:1 w:1 x:1 y:1 z:1"), true, func(s *stage) {
			s.ready()
			s.kill("lb:1")
			call := s.start(background, "k", Wait(time.Minute))
			s.pass(outage)
			s.do("forget")
			s.do(leading("lb:1", "w:1", "u:1 w:1 x:1 y:1 z:1"))
			o := <-call
			s.is(o.err)
			synctest.Wait() // the observer may hear of the connection after the grant
			s.telling.Lock()
			var connected time.Time
			for _, e := range s.told {
				if e.What == Connected {
					connected = e.Start
				}
			}
			s.telling.Unlock()
			if late := time.Since(connected); late != 0 || o.took > outage+backoffLast {
				t.Errorf("outage of %v: granted after %v, %v after the last dial of the list", outage, o.took, late)
			}
			s.pass(time.Minute)
			if log := s.logged(); strings.Contains(log, outdated) {
				t.Errorf("outage of %v: log %s", outage, log)
			}
		}, blackHoles)
	}
}

func TestOutdatedListWarnsOnce(t *testing.T) {
	for name, c := range map[string]struct {
		listed, second string // the server at the second address advertises second; empty: there is none
		before, after  string
		dies           bool
		warnings       int
	}{
		"replaced":             {"a:1,b:1", "b:1", "a:1 b:1", "a:1 c:1", false, 1},
		"replaced before":      {"a:1,b:1", "", "a:1 c:1", "a:1 c:1", true, 1},
		"replaced alias":       {"a:1,b:1", "x:1", "a:1 x:1", "a:1 c:1", true, 1},
		"updated first":        {"a:1,b:1,c:1", "b:1", "a:1 b:1", "a:1 c:1", true, 0},
		"removed":              {"a:1,b:1", "b:1", "a:1 b:1", "a:1", true, 0},
		"partial list":         {"a:1,b:1", "b:1", "a:1 b:1 c:1", "a:1 b:1 d:1", true, 0},
		"alias of a dead one":  {"a:1,b:1", "x:1", "a:1 x:1 c:1", "a:1 x:1 d:1", true, 0},
		"other case":           {"a:1,b:1", "", "a:1 B:1 c:1", "a:1 B:1 d:1", true, 0},
		"balancer to a leaver": {"a:1,b:1", "x:1", "a:1 x:1", "a:1 c:1", false, 0},
		"aliases, one is down": {"a:1,b:1", "", "x:1 y:1", "x:1 y:1", true, 0},
	} {
		t.Run(name, func(t *testing.T) {
			leader, _, _ := strings.Cut(c.before, " ")
			script := "on connect always: cut\na:1> forget\n" + leading("a:1", leader, c.before)
			if c.second != "" {
				script += "b:1> forget\nb:1> hello flags=0 key=" + c.second
			}
			placed(t, c.listed, script, func(s *stage) {
				s.hold("k")
				s.nameMembers("a:1", c.after)
				if c.dies {
					s.kill("b:1")
				}
				s.pass(time.Minute)
				s.nameMembers("a:1", c.after)
				if log := s.logged(); strings.Count(log, outdated) != c.warnings {
					t.Errorf("want %d warnings in %s", c.warnings, log)
				}
			})
		})
	}
}
