package client

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// placed runs a test where servers know places.
func placed(t *testing.T, addrs, script string, test func(s *stage)) {
	t.Helper()
	stageIt(t, addrs, script, true, test)
}

// A join keeps its place through lost connections and leaders, and its caller learns nothing of them.
func TestJoinComesBack(t *testing.T) {
	placed(t, three, "a:1> on login: notice a:1\na:1> on acquire: queued place=4711 ahead=3; delay 1s; moved b:1; cut\n"+
		"b:1> on acquire: queued place=4711 ahead=1; delay 1s; cut\nb:1> on connect: challenge\nb:1> on connect always: cut\n"+
		"c:1> on acquire: granted token=7 age=2000", func(s *stage) {
		s.ready()
		time.AfterFunc(2100*time.Millisecond, func() { s.do("c:1> now notice c:1") })
		o := <-s.start(background, "k", Wait(20*time.Second))
		s.is(o.err)
		if o.ticket.Token() != 7 || o.ticket.Remaining() > 30*time.Second {
			t.Errorf("token %d, %v left", o.ticket.Token(), o.ticket.Remaining())
		}
		first, last := s.saw("a:1", "acquire"), s.saw("c:1", "acquire")
		if len(first) != 1 || len(last) != 1 || first[0].Owner != last[0].Owner || last[0].Place != 4711 || last[0].Age != 2 || last[0].Wait != 18 {
			t.Errorf("first %+v, last %+v", first, last)
		}
	})
}

// Of several answers to one join the first counts, and no other does harm.
func TestJoins(t *testing.T) {
	placed(t, "a:1", "on acquire: granted token=7; granted token=7; timeout; granted token=8", func(s *stage) {
		s.ready()
		ticket := s.hold("k")
		if got := s.saw("a:1", "release"); len(got) != 1 || got[0].Token != 8 {
			t.Errorf("releases %+v, want one of the token that nobody wants", got)
		}
		s.do("on release always: released")
		s.is(ticket.Release(background))
		if n := len(s.saw("a:1", "hangup")); n > 0 {
			t.Errorf("%d connections closed", n)
		}
	})
	for _, how := range []string{"deadline", "cancel"} {
		placed(t, "a:1", "on acquire: queued; hold\non acquire: timeout", func(s *stage) {
			s.ready()
			ctx, cancel := context.WithCancel(background)
			defer cancel()
			acquire := s.start(ctx, "k")
			if how == "cancel" {
				time.Sleep(time.Second)
				cancel()
				s.is((<-acquire).err, ErrCanceled)
			} else {
				s.is((<-acquire).err, ErrTimeout)
			}
			s.do("answer granted token=77")
			if got := s.saw("a:1", "release"); len(got) != 1 || got[0].Token != 77 {
				t.Errorf("%s: releases %+v, want one of token 77", how, got)
			}
			if got := s.saw("a:1", "join"); len(got) != 1 || got[0].Wait != 0 || got[0].Place != 1 {
				t.Errorf("joins that call off: %+v, want one", got)
			}
		})
	}
	// Called off when it holds already: so it is released.
	placed(t, "a:1", "on acquire: queued\non acquire: granted token=9", func(s *stage) {
		s.ready()
		ctx, cancel := context.WithCancel(background)
		acquire := s.start(ctx, "k")
		synctest.Wait()
		cancel()
		s.is((<-acquire).err, ErrCanceled)
		if got := s.saw("a:1", "release"); len(got) != 1 || got[0].Token != 9 {
			t.Errorf("releases %+v, want one of token 9", got)
		}
	})
}

// What a leader may have granted before it fell silent is given back when one can be asked again, though its caller has left.
func TestCalledOffWithoutItsCaller(t *testing.T) {
	for name, c := range map[string]struct{ silence, end string }{
		"died":  {"on acquire always: cut\non connect always: cut", "forget"},
		"hangs": {"on acquire x2: stall", ""},
	} {
		t.Run(name, func(t *testing.T) {
			placed(t, "a:1,b:1", "a:1> on login always: notice a:1\nb:1> on acquire always: moved a:1", func(s *stage) {
				s.ready()
				for line := range strings.Lines(c.silence) {
					s.do("a:1> " + line)
				}
				s.is((<-s.start(background, "k", Wait(time.Second))).err, ErrIndeterminate)
				s.do("a:1> " + c.end)
				s.do("a:1> on acquire: granted token=9")
				time.Sleep(releaseLimit)
				if got := append(s.saw("a:1", "release"), s.saw("b:1", "release")...); len(got) != 1 || got[0].Token != 9 || got[0].Key != "k" {
					t.Errorf("releases %+v, want one of token 9", got)
				}
			})
		})
	}
}

func TestExtend(t *testing.T) {
	play(t, "a:1", "", func(s *stage) {
		s.ready()
		ticket := s.hold("k", Lease(10*time.Second))
		time.Sleep(4 * time.Second)
		err := ticket.Extend(background)
		s.either(err, ErrUnsupportedDuration, nil)
		if left, want := ticket.Remaining(), map[bool]time.Duration{false: 6 * time.Second, true: 10 * time.Second}[s.knows]; left != want {
			t.Errorf("%v left, want %v", left, want)
		}
		if !s.knows {
			return
		}
		s.do("on extend: not-held")
		ctx := ticket.Context()
		s.is(ticket.Extend(background), ErrNotHeld)
		s.is(context.Cause(ctx), ErrLost)
		if left := ticket.Remaining(); left != 0 {
			t.Errorf("%v left of a lost key", left)
		}
	})
	// A grant that comes with too little of its lease is extended first.
	for script, want := range map[string]error{"": nil, "on extend: not-held": ErrInsufficientLease} {
		placed(t, "a:1", "on acquire always: queued; delay 2500ms; granted age=0\n"+script, func(s *stage) {
			s.ready()
			ticket, err := s.acquire("k", Lease(5*time.Second), Work(3*time.Second))
			if want != nil {
				s.is(err, want)
				return
			}
			s.is(err)
			if left := ticket.Remaining(); left != 5*time.Second {
				t.Errorf("%v left after an extension", left)
			}
		})
	}
}

// A grant that must be extended first does not keep its caller beyond the deadline or a cancel, and is given back then.
func TestExtensionEndsWithTheAcquire(t *testing.T) {
	for _, c := range []struct {
		cancel, took time.Duration
		want         error
	}{{time.Minute, 5 * time.Second, ErrInsufficientLease}, {3 * time.Second, 3 * time.Second, ErrCanceled}} {
		placed(t, "a:1", "on acquire: queued; delay 2500ms; granted token=7 age=0\non acquire always: queued\non extend always: hold", func(s *stage) {
			s.ready()
			ctx, cancel := context.WithCancel(background)
			time.AfterFunc(c.cancel, cancel)
			o := <-s.start(ctx, "k", Lease(5*time.Second), Work(3*time.Second))
			if s.is(o.err, c.want); o.took != c.took {
				t.Errorf("%v after %v, want it after %v", o.err, o.took, c.took)
			}
			if got := s.saw("a:1", "release"); len(got) != 1 || got[0].Token != 7 {
				t.Errorf("releases %+v, want one of token 7", got)
			}
			if n := len(s.saw("a:1", "hangup")); c.want == ErrCanceled && n > 0 {
				t.Errorf("%d connections closed", n)
			}
		})
	}
}

func TestKeepAlive(t *testing.T) {
	play(t, "a:1", "on extend: cut\non extend: silence", func(s *stage) {
		s.ready()
		ticket := s.hold("k", Lease(10*time.Second), KeepAlive())
		ctx := ticket.Context()
		if !s.knows {
			<-ctx.Done()
			s.is(context.Cause(ctx), ErrLost)
			return
		}
		time.Sleep(time.Hour)
		s.is(ctx.Err())
		if n := len(s.saw("a:1", "extend")); n < 3600/10 || n > 3600/2 {
			t.Errorf("%d extensions in an hour", n)
		}
		s.is(ticket.Release(background))
		n := len(s.saw("a:1", "extend"))
		time.Sleep(time.Minute)
		if more := len(s.saw("a:1", "extend")); more != n {
			t.Errorf("%d extensions after the release", more-n)
		}
	})
}

func TestALongLeaseIsRenewedEveryTenSeconds(t *testing.T) {
	placed(t, "a:1", "", func(s *stage) {
		s.ready()
		s.hold("k", Lease(250*time.Second), KeepAlive())
		time.Sleep(time.Second)
		for want := 1; want <= 5; want++ {
			time.Sleep(10 * time.Second)
			if n := len(s.saw("a:1", "extend")); n != want {
				t.Fatalf("%d extensions, want %d", n, want)
			}
		}
	})
}

// Tickets that nobody releases are forgotten after their lease, also behind one that is kept alive; that one is not.
func TestForgottenTickets(t *testing.T) {
	placed(t, "a:1", "", func(s *stage) {
		s.ready()
		kept := s.hold("kept", Lease(10*time.Second), KeepAlive())
		for range 1000 {
			s.hold("k", Lease(5*time.Second))
			time.Sleep(time.Second)
		}
		s.Broker.mu.Lock()
		defer s.Broker.mu.Unlock()
		n := 0
		for o := s.held.oldest; o != nil; o = o.newer {
			n++
		}
		if n > 20 || !s.held.has(kept.token, []byte("kept")) {
			t.Errorf("%d tickets are known, and the one that is held: %v", n, s.held.has(kept.token, []byte("kept")))
		}
	})
}

// A ticket whose context nobody has asked for is kept alive as long as there is something left of its lease.
func TestKeepAliveThroughAnOutage(t *testing.T) {
	placed(t, "a:1", "", func(s *stage) {
		s.ready()
		ticket := s.hold("k", Lease(60*time.Second), Work(50*time.Second), KeepAlive())
		s.do("on connect always: cut")
		s.do("now cut")
		time.Sleep(50 * time.Second)
		s.do("forget")
		time.Sleep(time.Minute)
		if left := ticket.Remaining(); left == 0 {
			t.Error("the lease has ended, though the server was back in time")
		}
	})
}

// The lease clock stands still between two leaders. A ticket that is extended after its lease seemed over is kept alive further.
func TestKeepAliveAfterALongOutage(t *testing.T) {
	placed(t, "a:1", "on extend x2: silence\non extend: delay 1s; extended", func(s *stage) {
		s.ready()
		ticket := s.hold("k", Lease(5*time.Second), Work(0), KeepAlive())
		s.pass(time.Minute)
		if left := ticket.Remaining(); left == 0 {
			t.Errorf("the lease has ended after %d extensions", len(s.saw("a:1", "extend")))
		}
	})
}

// The host of a leader may die without a word: its connection looks sound for half a minute.
func TestSilentDeathOfALeader(t *testing.T) {
	placed(t, three, "a:1> on acquire always: queued; hold", func(s *stage) {
		s.ready()
		s.do("c:1> now notice a:1")
		synctest.Wait()
		waiting := s.start(background, "k", Lease(30*time.Second))
		s.pass(2500 * time.Millisecond)
		s.do("c:1> now notice b:1")
		if o := <-waiting; o.err != nil || o.took > 3*time.Second {
			t.Errorf("%v after %v, want a grant of the new leader within half a second", o.err, o.took)
		}
	})
}

func TestProgressCountsAGracePeriodDown(t *testing.T) {
	var heard []time.Duration
	placed(t, "a:1", "hello grace=1500\non acquire x3: queued ahead=0", func(s *stage) {
		s.ready()
		_, err := s.acquire("k", Progress(func(p Position) { heard = append(heard, p.Grace) }))
		s.is(err)
	})
	if want := []time.Duration{2 * time.Second, time.Second, 0}; !slices.Equal(heard, want) {
		t.Errorf("heard %v, want %v", heard, want)
	}
}

func TestProgress(t *testing.T) {
	var heard []Position
	script := "on acquire: queued ahead=9\non acquire: queued ahead=9; queued ahead=7\non acquire: queued ahead=1"
	placed(t, "a:1", script, func(s *stage) {
		s.ready()
		_, err := s.acquire("k", Progress(func(p Position) { heard = append(heard, p) }))
		s.is(err)
	})
	want := []Position{{Ahead: 9}, {Ahead: 7, Expected: 4 * time.Second}, {Ahead: 1, Expected: 500 * time.Millisecond}}
	if len(heard) != len(want) || heard[0] != want[0] || heard[1] != want[1] || heard[2] != want[2] {
		t.Errorf("heard %v, want %v", heard, want)
	}
}
