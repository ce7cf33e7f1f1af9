package eventloop

import (
	"bytes"
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
)

// onSession calls f on the loop for the only session of a rig with one loop.
func (r *rig) onSession(f func(*session)) {
	r.t.Helper()
	until(r.t, "one session", 5*time.Second, func() bool {
		found := make(chan bool, 1) // for the only loop
		r.e.onLoops(func(l *loop) {
			sessions := l.sessions()
			if len(sessions) == 1 {
				f(sessions[0])
			}
			found <- len(sessions) == 1
		})
		return <-found
	})
}

// await waits until the only session meets a condition.
func (r *rig) await(what string, condition func(*session) bool) {
	r.t.Helper()
	until(r.t, what, 5*time.Second, func() (met bool) {
		r.onSession(func(s *session) { met = condition(s) })
		return met
	})
}

// plain connects without TLS, whether or not the server has it.
func (r *rig) plain() *client {
	r.t.Helper()
	conn, err := net.Dial("tcp", r.addr)
	if err != nil {
		r.t.Fatal(err)
	}
	return wrap(r.t, conn)
}

func (r *rig) releasedKeys() (keys []string) {
	for _, e := range r.h.all("release") {
		keys = append(keys, e.key)
	}
	return keys
}

// withOneClient configures one loop, and one client that may use the keys below own/.
func withOneClient(c *Config, _ *fakeHost) {
	c.Loops = 1
	c.Clients = []Client{{Token: twoTokens[0], Name: "web", Prefixes: []string{"own/"}}}
}

// pauses are the ways in which an authenticated session comes to keep its input undecoded.
var pauses = map[string]func(*rig, *client){
	"blocked": func(r *rig, c *client) {
		r.h.set(func() { r.h.noRoom = true })
		c.send(acquire(1, "own/k"))
		r.await("the pause", func(s *session) bool { return s.blocked })
	},
	"slow": func(r *rig, _ *client) {
		r.await("the authentication", func(s *session) bool { return s.state == authenticated })
		r.onSession(func(s *session) { s.slow = true })
	},
	"deferred": func(r *rig, _ *client) {
		r.await("the authentication", func(s *session) bool { return s.state == authenticated })
		r.onSession(func(s *session) { s.deferred = true })
	},
}

// inEachPause calls f once a paused session has kept the given frames.
func inEachPause(t *testing.T, frames []byte, f func(t *testing.T, r *rig, c *client)) {
	for name, pause := range pauses {
		t.Run(name, func(t *testing.T) {
			over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
				r := start(withOneClient)
				c := r.dialWith(string(twoTokens[0]))
				pause(r, c)
				c.send(frames)
				r.await("the frames are kept", func(s *session) bool { return s.kept != nil && bytes.HasSuffix(s.kept.B, frames) })
				f(t, r, c)
			})
		})
	}
}

func (r *rig) makeRoomUntilDisconnected() {
	r.t.Helper()
	r.h.set(func() { r.h.noRoom = false })
	until(r.t, "the disconnect", 5*time.Second, func() bool { return len(r.h.all("disconnected")) == 1 })
}

func TestAPausedSessionThatClosesReleasesOnlyItsOwnKeys(t *testing.T) {
	frames := slices.Concat(release(1, "own/first"), release(2, "foreign"), release(3, "own/last"))
	inEachPause(t, frames, func(t *testing.T, r *rig, c *client) {
		c.Close()
		until(t, "the close", 5*time.Second, func() bool { return r.e.Stats().Connections == 0 })
		r.makeRoomUntilDisconnected()
		if got := r.releasedKeys(); !slices.Equal(got, []string{"own/first", "own/last"}) {
			t.Errorf("released %q", got)
		}
	})
}

func TestAPausedSessionEndsWithItsTokenAndReleasesNothing(t *testing.T) {
	inEachPause(t, slices.Concat(release(1, "own/k"), release(2, "foreign")), func(t *testing.T, r *rig, c *client) {
		r.e.SetClients(clientsOf(twoTokens[1]))
		c.wantEnd()
		r.makeRoomUntilDisconnected()
		if got := r.releasedKeys(); len(got) > 0 || len(r.h.all("acquire")) > 0 {
			t.Errorf("released %q, and acquired %v", got, r.h.all("acquire"))
		}
	})
}

func TestAPausedSessionResumesWithItsNewPrefixes(t *testing.T) {
	inEachPause(t, release(1, "own/k"), func(t *testing.T, r *rig, c *client) {
		r.e.SetClients([]Client{{Token: twoTokens[0], Name: "web", Prefixes: []string{"other/"}}})
		r.settled()
		r.h.set(func() { r.h.noRoom = false })
		r.onSession(func(s *session) {
			s.slow, s.deferred = false, false
			s.resume()
		})
		c.wantFrame("Ebad_key")
		if got := r.releasedKeys(); len(got) > 0 {
			t.Errorf("released %q", got)
		}
	})
}

func TestAFaultedSessionEndsWithItsToken(t *testing.T) {
	r := start(t, withOneClient)
	r.h.set(func() { r.h.noLeft = true })
	c := r.dialWith(string(twoTokens[0]))
	c.send([]byte("x"))
	r.await("the fault", func(s *session) bool { return s.state == faulted })
	r.e.SetClients(clientsOf(twoTokens[1]))
	c.wantEnd()
}

func TestAnAnswerIsJudgedByTheTokensAtItsArrival(t *testing.T) {
	for name, before := range map[string][]Client{"open": nil, "another token": clientsOf(twoTokens[0])} {
		t.Run(name, func(t *testing.T) {
			over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
				r := start(func(c *Config, _ *fakeHost) { c.Clients = before })
				former, next := r.raw(), r.raw()
				formerAnswer, nextAnswer := former.digest(string(twoTokens[0])), next.digest(string(twoTokens[1]))
				r.e.SetClients(clientsOf(twoTokens[1]))
				r.settled()
				former.send(append(formerAnswer, acquire(1, "k")...))
				former.wantFrame("Eauth_failed")
				next.send(append(nextAnswer, acquire(2, "k")...))
				next.granted(2, "k")
			})
		})
	}
}

func TestPrefixesBindEveryOperation(t *testing.T) {
	c := Client{Prefixes: []string{"own/"}}
	for _, op := range []codec.Op{codec.Acquire, codec.Release, codec.Extend} {
		for _, key := range []string{"own/k", "own", "k/own/", "Own/k"} {
			want := key == "own/k"
			single := codec.Request{Op: op, Lease: time.Second, Key: []byte(key)}
			set := codec.Request{Op: op, Lease: time.Second, Set: append(append([]byte{byte(len(key))}, key...), "\x05own/z"...)}
			if c.mayUse(&single) != want || c.mayUse(&set) != want {
				t.Errorf("operation %d with %q: alone %v, in a set %v", op, key, c.mayUse(&single), c.mayUse(&set))
			}
		}
	}
}

// holdChallenges makes the rig hold back the challenges of its clients for as long as it ever does.
func (r *rig) holdChallenges() {
	r.e.SetClients(clientsOf(shortToken))
	r.e.onLoops(func(l *loop) {
		for range 20 {
			r.e.guesses.Failed(netip.MustParseAddr("127.0.0.1"), l.now)
		}
	})
	r.settled()
}

// Each state is left to a client that neither sends nor closes. The test moves the session's clock.
func TestEveryStateOfTheHandshakeHasOneTimeLimit(t *testing.T) {
	const limit = 10 * time.Second
	for name, c := range map[string]struct {
		secure bool
		enter  func(*rig)
		state  state
	}{
		"before TLS": {true, func(r *rig) { r.plain() }, opening},
		"during TLS": {true, func(r *rig) { r.plain().send([]byte{22, 3, 1, 2, 0}) }, opening},
		"after TLS":  {true, func(r *rig) { r.raw().line() }, greeted},
		"greeted":    {false, func(r *rig) { r.raw().line() }, greeted},
		"held back": {false, func(r *rig) {
			r.holdChallenges()
			r.raw()
		}, opening},
	} {
		t.Run(name, func(t *testing.T) {
			r := start(t, func(cfg *Config, _ *fakeHost) {
				cfg.Loops = 1
				if c.secure {
					cfg.TLS = serverConfig
				}
			})
			c.enter(r)
			r.await("the state", func(s *session) bool { return s.state == c.state })
			r.onSession(func(s *session) {
				if s.tick == 0 {
					t.Error("no timer is set")
				}
				due, more := s.check(s.opened + limit - 1)
				if !more || due != s.opened+limit {
					t.Errorf("just before the limit: open %v, due after %v", more, due-s.opened)
				}
				s.check(s.opened + limit)
				if s.state != gone {
					t.Errorf("at the limit: state %d", s.state)
				}
			})
		})
	}
}

func TestALingeringSessionIsClosedThoughItsClientStays(t *testing.T) {
	over(t, func(t *testing.T, start func(func(*Config, *fakeHost)) *rig) {
		r := start(withOneClient)
		r.dialWith(string(twoTokens[0]))
		r.await("the authentication", func(s *session) bool { return s.state == authenticated })
		r.onSession(func(s *session) {
			s.end(nil)
			s.arrived(release(1, "own/k"))
			if s.pending() > 0 || len(r.releasedKeys()) > 0 {
				t.Error("input after the end was not discarded")
			}
			if due := time.Duration(s.tick) * tickPeriod; due > s.l.now+time.Second+tickPeriod {
				t.Errorf("the timer is due in %v", due-s.l.now)
			}
			s.check(s.l.now + time.Second)
			if s.state != gone {
				t.Errorf("state %d after a second", s.state)
			}
		})
	})
}

func TestInputIsBoundedWhileTheChallengeIsHeldBack(t *testing.T) {
	r := start(t, func(c *Config, _ *fakeHost) { c.Loops = 1 })
	r.holdChallenges()
	r.raw()
	r.onSession(func(s *session) {
		s.arrived(make([]byte, maxKeptSlow))
		kept := s.state == opening
		s.arrived([]byte{0})
		if !kept || s.state != gone {
			t.Errorf("open at the limit: %v, state beyond it: %d", kept, s.state)
		}
	})
}

func TestInputIsBoundedDuringTheTLSHandshake(t *testing.T) {
	r := start(t, func(c *Config, _ *fakeHost) { c.Loops, c.TLS = 1, serverConfig })
	r.plain()
	r.onSession(func(s *session) {
		s.arrived([]byte(strings.Repeat("\x16", maxKeptCipher+1)))
		if s.state != gone {
			t.Errorf("state %d", s.state)
		}
	})
}

func TestInputIsBoundedInEachPause(t *testing.T) {
	inEachPause(t, release(1, "own/k"), func(t *testing.T, r *rig, _ *client) {
		r.onSession(func(s *session) {
			limit := maxKeptSlow
			if s.blocked {
				limit = maxKeptPaused
			}
			s.keep(make([]byte, limit-s.pending()))
			kept := s.state == authenticated
			s.keep([]byte{0})
			if !kept || s.state != gone {
				t.Errorf("open at the limit: %v, state beyond it: %d", kept, s.state)
			}
		})
		r.makeRoomUntilDisconnected()
	})
}

func TestAnUnfinishedFrameIsTimedAfterEachPause(t *testing.T) {
	inEachPause(t, acquire(2, "own/k")[:5], func(t *testing.T, r *rig, _ *client) {
		r.onSession(func(s *session) {
			s.check(s.l.now + frameTimeout)
			if s.state != authenticated {
				t.Error("the time of the pause was counted")
			}
		})
		r.h.set(func() { r.h.noRoom = false })
		r.await("room", func(s *session) bool { return !s.blocked })
		r.onSession(func(s *session) {
			s.slow, s.deferred = false, false
			s.resume()
			if due := time.Duration(s.tick) * tickPeriod; due > s.l.now+frameTimeout+tickPeriod {
				t.Errorf("the timer is due in %v", due-s.l.now)
			}
			s.check(s.l.now + frameTimeout)
			if s.state == authenticated {
				t.Error("the frame may take longer than its limit")
			}
		})
	})
}

// Another loop can evict a session between the arrival of its answer and the verdict.
func TestAnEvictedSessionIsNotAuthenticated(t *testing.T) {
	r := start(t, withOneClient)
	answer := r.raw().digest(string(twoTokens[0]))
	r.onSession(func(s *session) {
		r.e.lobby.limit.Store(1)
		newcomer := &session{}
		if !r.e.lobby.admit(newcomer, s.opened+2*evictableAfter) {
			t.Error("nobody was evicted")
		}
		s.arrived(append(answer, acquire(1, "own/k")...))
		r.e.lobby.closed(newcomer)
	})
	if n := r.e.Stats().Authenticated; n > 0 || len(r.h.all("acquire")) > 0 {
		t.Errorf("%d authenticated, and acquired %v", n, r.h.all("acquire"))
	}
}

func TestReleasesAfterTheEndWaitForRoom(t *testing.T) {
	r := start(t, withOneClient)
	c := r.dialWith(string(twoTokens[0]))
	pauses["blocked"](r, c)
	c.send(slices.Concat(release(1, "own/1"), release(2, "own/2"), release(3, "own/3")))
	c.Close()
	until(t, "the close", 5*time.Second, func() bool { return r.e.Stats().Connections == 0 })
	r.h.set(func() { r.h.noRoom, r.h.rationed, r.h.room = false, true, 1 })
	until(t, "the first release", 5*time.Second, func() bool { return len(r.releasedKeys()) == 1 })
	r.settled()
	r.h.set(func() { r.h.rationed = false })
	r.makeRoomUntilDisconnected()
	if got := r.releasedKeys(); !slices.Equal(got, []string{"own/1", "own/2", "own/3"}) {
		t.Errorf("released %q", got)
	}
}
