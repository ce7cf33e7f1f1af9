package client

import (
	"context"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

var background = context.Background()

const three = "a:1,b:1,c:1"

// acquire is one that is not worth more words.
func (s *stage) acquire(key string, opts ...AcquireOption) (*Ticket, error) {
	return s.Acquire(background, key, append([]AcquireOption{Wait(5 * time.Second), Work(time.Second)}, opts...)...)
}

// open is how many connections a server has.
func (s *stage) open(addr string) int {
	return len(s.saw(addr, "connect")) - len(s.saw(addr, "closed"))
}

func TestOneAddressHasTwoConnections(t *testing.T) {
	play(t, "a:1", "", func(s *stage) {
		s.ready()
		if n := s.open("a:1"); n != 2 {
			t.Errorf("%d connections, want 2", n)
		}
	})
	play(t, three, "", func(s *stage) {
		s.ready()
		for addr := range s.servers {
			if n := s.open(addr); n != 1 {
				t.Errorf("%d connections to %s, want 1", n, addr)
			}
		}
	})
}

func TestOpenDoesNotWait(t *testing.T) {
	play(t, "a:1", "on connect x2: silence\non connect x2: cut", func(s *stage) {
		if took := time.Since(s.began); took != 0 {
			t.Errorf("Open took %v", took)
		}
		short, cancel := context.WithTimeout(background, time.Second)
		defer cancel()
		s.is(s.WaitReady(short), ErrNotConnected, context.DeadlineExceeded)
		long, cancel := context.WithTimeout(background, time.Minute)
		defer cancel()
		s.is(s.WaitReady(long))
	})
}

// Pauses double from 0.1 to 3.2 s, with jitter that stays within those limits, and go on for ever.
func TestBackoff(t *testing.T) {
	play(t, three, "a:1> on connect always: cut", func(s *stage) {
		s.pass(time.Hour)
		tries := s.saw("a:1", "connect")
		want := 100.0
		for i := 1; i < len(tries); i++ {
			if pause := tries[i].Millis - tries[i-1].Millis; pause < min(want, 3100) || pause > min(want*1.25, 3200) {
				t.Fatalf("try %d came %v ms after the one before, want %v", i+1, pause, want)
			}
			want = min(2*want, 3200)
		}
		if len(tries) < 3600/4 {
			t.Errorf("%d tries in an hour", len(tries))
		}
		s.Close()
		s.pass(time.Minute)
		if more := len(s.saw("a:1", "connect")); more != len(tries) {
			t.Errorf("%d tries after Close", more-len(tries))
		}
	})
}

// Callers who cancel cost a strict server's connections, but do not keep others from new ones.
func TestCancelingIsNoFailure(t *testing.T) {
	stageIt(t, "a:1", "on acquire always: hold", false, func(s *stage) {
		for i := range 8 {
			began := time.Now()
			s.ready()
			if took := time.Since(began); i > 0 && took > 2*backoffFirst {
				t.Errorf("cancel %d: it took %v to connect again", i, took)
			}
			ctx, cancel := context.WithCancel(background)
			acquire := s.start(ctx, "k")
			synctest.Wait()
			cancel()
			s.is((<-acquire).err, ErrIndeterminate)
		}
	})
}

// where says how many acquires each server got.
func (s *stage) where() (a, b, c int) {
	return len(s.saw("a:1", "acquire")), len(s.saw("b:1", "acquire")), len(s.saw("c:1", "acquire"))
}

func TestChoiceOfConnection(t *testing.T) {
	for _, x := range []struct {
		name, script string
		a, b, c      int // acquires of 9, one after the other
	}{
		{"nobody leads", "", 3, 3, 3},
		{"a notice names the leader", "a:1> on login x3: notice b:1", 0, 9, 0},
		{"followers name an unreachable address", "a:1> on login x3: notice x:1\nb:1> on login x3: notice x:1", 0, 0, 9},
		{"the leader names itself", "c:1> on login x3: notice c:1", 0, 0, 9},
	} {
		t.Run(x.name, func(t *testing.T) {
			play(t, three, x.script, func(s *stage) {
				s.ready()
				if s.knows {
					s.do("now hello flags=0") // only the notices name a leader
					synctest.Wait()
				}
				for range 9 {
					_, err := s.acquire("k")
					s.is(err)
				}
				if a, b, c := s.where(); a != x.a || b != x.b || c != x.c {
					t.Errorf("acquires went %d, %d, %d; want %d, %d, %d", a, b, c, x.a, x.b, x.c)
				}
			})
		})
	}
}

func TestMovedNamesTheLeader(t *testing.T) {
	play(t, three, "a:1> on acquire: moved c:1\nb:1> on acquire: moved c:1", func(s *stage) {
		s.ready()
		failures := 0
		for range 9 {
			if _, err := s.acquire("k"); err != nil {
				s.is(err, ErrIndeterminate)
				failures++
			}
		}
		if a, b, c := s.where(); a+b > 1 || failures != map[bool]int{false: a + b}[s.knows] || c != 9-failures {
			t.Errorf("acquires went %d, %d, %d, with %d failures", a, b, c, failures)
		}
	})
}

// Who gives the address of one member alone is told of the leader.
func TestAFollowerAlone(t *testing.T) {
	play(t, "a:1", "on acquire always: moved b:1", func(s *stage) {
		s.ready()
		if _, err := s.acquire("k", Wait(time.Second)); err == nil || !strings.Contains(err.Error(), `the leader is "b:1"`) {
			t.Errorf("%v; want the name of the leader", err)
		}
	})
}

// While nobody leads, requests wait for the next leader and are not spent on nodes that can only refuse them.
func TestElection(t *testing.T) {
	play(t, three, "a:1> on login x3: notice b:1", func(s *stage) {
		s.ready()
		s.do("b:1> forget")
		s.do("b:1> on connect always: cut")
		s.do("b:1> now cut")
		synctest.Wait() // else it may be sent there first, and is in doubt then
		_, err := s.acquire("k", Wait(time.Second))
		if s.is(err, ErrTimeout); !strings.Contains(err.Error(), "no leader is available") {
			t.Errorf("%v; want the reason", err)
		}
		time.AfterFunc(time.Second, func() { s.do("a:1> now notice c:1") })
		_, err = s.acquire("k")
		s.is(err)
		if a, b, c := s.where(); a != 0 || b != 0 || c != 1 {
			t.Errorf("acquires went %d, %d, %d; want all to the new leader", a, b, c)
		}
		s.do("c:1> on connect always: cut")
		s.do("c:1> now cut")
		synctest.Wait()
		_, err = s.acquire("k") // a tells nothing, but may lead by now
		s.is(err)
	})
}

func TestClientToken(t *testing.T) {
	play(t, "a:1", "", func(s *stage) {
		ctx, cancel := context.WithTimeout(background, time.Minute)
		defer cancel()
		s.is(s.WaitReady(ctx), ErrAuthFailed)
		_, err := s.acquire("k")
		s.is(err, ErrAuthFailed)
		if took := time.Since(s.began); took > time.Second {
			t.Errorf("it took %v to say so", took)
		}
		if strings.Contains(s.logged()+err.Error(), "wrong one") {
			t.Error("the secret is told")
		}
	}, Token("the wrong one"))
}

// A server keeps its greeting back where wrong client tokens came from: perhaps those of another process.
func TestGreetingIsKeptBack(t *testing.T) {
	play(t, "a:1", "on connect always: delay 8s; challenge", func(s *stage) {
		_, err := s.acquire("k", Wait(30*time.Second))
		s.is(err)
	})
	play(t, "a:1", "on connect always: silence", func(s *stage) {
		for _, wait := range []time.Duration{time.Second, 15 * time.Second} { // during the first try, and after it
			if _, err := s.acquire("k", Wait(wait)); err == nil || !strings.Contains(err.Error(), "a:1: no greeting yet") {
				t.Errorf("%v; want the reasons for silence", err)
			}
		}
	})
}

// A dial has limits of its own: an acquire that cannot wait for it costs no connection.
func TestDialIsNobodys(t *testing.T) {
	play(t, "a:1", "", func(s *stage) {
		_, err := s.acquire("k", Wait(time.Second))
		s.is(err, ErrTimeout, ErrNotConnected)
		_, err = s.acquire("k", Wait(10*time.Second))
		s.is(err)
		if n := s.open("a:1"); n != 2 {
			t.Errorf("%d connections, want 2", n)
		}
	}, through(func(c net.Conn) net.Conn {
		<-time.After(3 * time.Second)
		return c
	}))
}

// A leader that was out of touch with the others for a moment refuses its clients, and leads on without a word. Whoever waited for
// news of an election would wait in vain.
func TestLeaderLeadsOn(t *testing.T) {
	placed(t, three, "a:1> on login: notice a:1", func(s *stage) {
		s.ready()
		s.do("a:1> forget")
		s.do("a:1> on acquire: error no_leader; cut")
		if o := <-s.start(background, "k"); o.err != nil || o.took > time.Second || len(s.saw("a:1", "acquire")) != 2 {
			t.Errorf("%v after %v, want a grant of the same node within a second", o.err, o.took)
		}
	})
}
