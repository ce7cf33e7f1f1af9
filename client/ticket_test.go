package client

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/faulty"
)

func (s *stage) hold(key string, opts ...AcquireOption) *Ticket {
	s.Helper()
	t, err := s.acquire(key, opts...)
	s.is(err)
	return t
}

func TestRelease(t *testing.T) {
	for _, c := range []struct {
		name, script string
		want         error
		took         time.Duration
		sent         int
	}{
		{"confirmed", "", nil, 0, 1},
		{"not held", "on release: not-held", ErrNotHeld, 0, 1},
		{"cut in the request", "on release@5: cut", nil, 0, 2},
		{"cut in the reply", "on release: released first=5; cut", nil, 0, 2},
		{"moved", "on release: moved x:1", nil, 0, 2},
		{"silence on one connection", "on release: silence", nil, releaseRetry, 2},
		{"not held, says the answer to a copy", "on release: silence\non release: not-held", ErrNotHeld, releaseRetry, 2},
		{"silence", "on release always: silence", ErrReleaseUnconfirmed, releaseLimit, 3},
		{"nobody is there", "on release: reset\non connect always: cut\nnow cut", ErrReleaseUnconfirmed, releaseLimit, 0},
		{"the answer to another", "on release: released token=9", nil, 0, 2},
		{"the answer for another key", "on release: released key=x", nil, 0, 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			play(t, "a:1", "", func(s *stage) {
				s.ready()
				ticket := s.hold("k")
				for line := range strings.Lines(c.script) {
					s.do(line)
				}
				synctest.Wait()
				over, cancel := context.WithCancel(background)
				cancel() // changes nothing
				began := time.Now()
				err := ticket.Release(over)
				if took := time.Since(began); !errors.Is(err, c.want) || took != c.took {
					t.Errorf("%v after %v, want %v after %v", err, took, c.want, c.took)
				}
				if e := (*Error)(nil); errors.As(err, &e) && c.want == ErrNotHeld && e.Repeated != (c.sent > 1) {
					t.Errorf("%v: repeated %v, want %v", err, e.Repeated, c.sent > 1)
				}
				got, want := s.saw("a:1", "release"), c.sent
				if !s.knows {
					want = min(want, 2) // one on each connection, which stays
				}
				got = slices.DeleteFunc(got, func(e faulty.Event) bool { return e.Millis >= 1000*releaseLimit.Seconds() }) // without its caller
				if len(got) != want {
					t.Errorf("sent %+v, want %d", got, want)
				}
				for _, e := range got {
					if e.Text == "" && (e.Token != ticket.Token() || e.Key != "k") {
						t.Errorf("sent %+v, want token %d and key k", e, ticket.Token())
					}
				}
				if again := ticket.Release(background); c.want == nil && !errors.Is(again, ErrNotHeld) {
					t.Errorf("a second release: %v, want %v", again, ErrNotHeld)
				}
			})
		})
	}
}

// Requests about one token that meet on a connection share one answer, and none of them costs the connection.
func TestRequestsAboutOneToken(t *testing.T) {
	play(t, "a:1", "on release always: delay 1s; released\non extend always: delay 1s; extended", func(s *stage) {
		s.ready()
		ticket := s.hold("k", Lease(30*time.Second))
		before := len(s.saw("a:1", "closed"))
		errs := make(chan error, 8)
		for range 8 {
			go func() { errs <- s.Release(background, "other", 7) }()
		}
		for range 8 {
			s.is(<-errs)
		}
		if s.knows {
			for range 8 {
				go func() { errs <- ticket.Extend(background) }()
			}
			for range 8 {
				s.is(<-errs)
			}
			if left := ticket.Remaining(); left != 29*time.Second {
				t.Errorf("%v left of a lease that began anew a second ago", left)
			}
		} else { // a leader that is slow: copies follow the first release
			s.do("forget")
			s.do("on release always: delay 4s; released")
			s.is(ticket.Release(background))
		}
		time.Sleep(10 * time.Second)
		if n := len(s.saw("a:1", "closed")) - before; n != 0 {
			t.Errorf("%d connections closed", n)
		}
	})
}

// Who releases while another does hears what that one hears, and not before.
func TestReleaseAtTheSameTime(t *testing.T) {
	play(t, "a:1", "", func(s *stage) {
		s.ready()
		for _, c := range []struct {
			script      string
			want, again error // of one more release
			took        time.Duration
		}{
			{"on release always: delay 1s; released", nil, ErrNotHeld, time.Second},
			{"on release always: silence", ErrReleaseUnconfirmed, nil, releaseLimit},
		} {
			ticket := s.hold("k")
			s.do(c.script)
			began, errs := time.Now(), make(chan error, 3)
			for range cap(errs) {
				go func() { errs <- ticket.Release(background) }()
			}
			for range cap(errs) {
				err := <-errs
				if took := time.Since(began); !errors.Is(err, c.want) || took != c.took {
					t.Errorf("%v after %v, want %v after %v", err, took, c.want, c.took)
				}
			}
			s.do("forget")
			if err := ticket.Release(background); !errors.Is(err, c.again) {
				t.Errorf("one more release: %v, want %v", err, c.again)
			}
		}
	})
}

// A key whose release nobody has confirmed is free when its lease is over: it is not kept alive any more.
func TestUnconfirmedReleaseEndsKeepAlive(t *testing.T) {
	placed(t, "a:1", "", func(s *stage) {
		s.ready()
		ticket := s.hold("k", Lease(30*time.Second), KeepAlive())
		ctx := ticket.Context()
		s.do("on release always: silence")
		s.is(ticket.Release(background), ErrReleaseUnconfirmed)
		s.do("forget")
		before := len(s.saw("a:1", "extend"))
		time.Sleep(time.Minute)
		if more := len(s.saw("a:1", "extend")) - before; more > 0 {
			t.Errorf("%d extensions after the release", more)
		}
		s.is(context.Cause(ctx), ErrNotHeld)
	})
}

// Once a release is sent another may have the key, whether its answer comes or not.
func TestReleaseEndsTheContext(t *testing.T) {
	play(t, "a:1", "on release always: silence", func(s *stage) {
		s.ready()
		ticket := s.hold("k", Lease(30*time.Second))
		ctx := ticket.Context()
		released := make(chan error, 1)
		go func() { released <- ticket.Release(background) }()
		synctest.Wait()
		s.is(context.Cause(ctx), ErrNotHeld)
		s.is(<-released, ErrReleaseUnconfirmed)
		if left := ticket.Remaining(); left != 0 {
			t.Errorf("%v left for sure after a release in doubt, want none", left)
		}
		s.do("forget")
		s.is(ticket.Release(background)) // may be called again
		late := s.hold("other")
		s.do("on release always: silence")
		s.is(late.Release(background), ErrReleaseUnconfirmed)
		s.is(context.Cause(late.Context()), ErrNotHeld)
	})
}

func TestTicketClose(t *testing.T) {
	play(t, "a:1", "", func(s *stage) {
		s.ready()
		ticket := s.hold("k")
		ticket.Close()
		ticket.Close()
		if got := s.saw("a:1", "release"); len(got) != 1 || got[0].Token != ticket.Token() {
			t.Errorf("releases %+v, want one", got)
		}
	})
}

// A key that was left stays held when the broker is closed, and is released by its token.
func TestLeave(t *testing.T) {
	play(t, "a:1", "", func(s *stage) {
		s.ready()
		ticket := s.hold("k")
		ticket.Leave()
		s.is(ticket.Release(background), ErrNotHeld)
		if got := s.saw("a:1", "release"); len(got) > 0 {
			t.Errorf("releases %+v", got)
		}
		s.is(s.Release(background, "k", ticket.Token()))
		s.is(s.Release(background, "a b", 1), ErrInvalidInput)
		s.hold("other").Leave()
		s.is(s.Close())
		if got := s.saw("a:1", "release"); len(got) != 1 || got[0].Key != "k" || got[0].Token != ticket.Token() {
			t.Errorf("releases %+v, want one of k", got)
		}
		s.is(s.Release(background, "k", 1), ErrClosed)
	})
}

// More releases than have room in the background are left to their leases, and counted.
func TestGivingBackIsBounded(t *testing.T) {
	play(t, "a:1", "", func(s *stage) {
		s.ready()
		var all []*Ticket
		s.maxBackground = 100
		for range s.maxBackground + 7 {
			all = append(all, s.hold("k"))
		}
		s.do("on release always: hold")
		for _, ticket := range all {
			ticket.Close()
		}
		synctest.Wait()
		dropped := 0
		for _, e := range s.told {
			if e.What == Dropped {
				dropped++
				s.is(e.Err, ErrReleaseUnconfirmed)
			}
		}
		if logged := strings.Count(s.logged(), "release dropped"); dropped != 7 || logged != 7 {
			t.Errorf("%d dropped and %d logged, want 7", dropped, logged)
		}
	})
}

// What happens in the background is told with the context of the acquire, and what failed is told as failed.
func TestObserver(t *testing.T) {
	type name struct{}
	play(t, "a:1", "", func(s *stage) {
		s.ready()
		ctx, cancel := context.WithCancel(context.WithValue(background, name{}, "sale"))
		ticket, err := s.Acquire(ctx, "k", Work(0))
		s.is(err)
		cancel()
		s.is(ticket.Close())
		synctest.Wait()
		s.is(s.Close())
		seen := map[EventKind]int{}
		for _, e := range s.told {
			seen[e.What]++
			if requests := e.What == Acquired || e.What == GivenBack; requests && e.Context.Value(name{}) != "sale" {
				t.Errorf("%v is told without the context of its caller", e.What)
			}
			if e.Err != nil {
				t.Errorf("%v is told as failed: %v", e.What, e.Err)
			}
		}
		if want := (map[EventKind]int{Connected: 2, Acquired: 1, GivenBack: 1, Disconnected: 2}); !maps.Equal(seen, want) {
			t.Errorf("told %v, want %v", seen, want)
		}
	})
}

// The lease counts from the send of the acquire, also while the machine sleeps.
func TestRemaining(t *testing.T) {
	play(t, "a:1", "on acquire: delay 1s; granted", func(s *stage) {
		s.ready()
		ticket := s.hold("k", Lease(19*time.Second))
		if left := ticket.Remaining(); left != 18*time.Second {
			t.Errorf("%v left, want 18s", left)
		}
		time.Sleep(time.Second)
		s.slept.Add(int64(7 * time.Second))
		if left := ticket.Remaining(); left != 10*time.Second {
			t.Errorf("%v left after a second awake and seven asleep, want 10s", left)
		}
		s.is(ticket.Context().Err())
		s.slept.Add(int64(9500 * time.Millisecond))
		time.Sleep(time.Second)
		synctest.Wait()
		s.is(context.Cause(ticket.Context()), ErrLost)
		if left := ticket.Remaining(); left != 0 {
			t.Errorf("%v left, want none", left)
		}
	})
}

func TestTicketContext(t *testing.T) {
	for _, c := range []struct{ lease, work, ends time.Duration }{
		{30 * time.Second, 2 * time.Second, 28 * time.Second},
		{30 * time.Second, 15 * time.Second, 15 * time.Second},
		{30 * time.Second, 20 * time.Second, 20 * time.Second}, // the work comes before the time to roll back
		{20 * time.Second, 19 * time.Second, 19 * time.Second},
		{30 * time.Second, 0, 29 * time.Second},
		{2 * time.Second, 0, 1800 * time.Millisecond},
	} {
		play(t, "a:1", "", func(s *stage) {
			s.ready()
			ticket := s.hold("k", Lease(c.lease), Work(c.work))
			began := time.Now()
			<-ticket.Context().Done()
			took := time.Since(began)
			s.is(context.Cause(ticket.Context()), ErrLost)
			if took != c.ends || ticket.Remaining() != c.lease-c.ends {
				t.Errorf("lease %v, work %v: the context ended after %v with %v left, want %v", c.lease, c.work, took, ticket.Remaining(), c.ends)
			}
		})
	}
	play(t, "a:1", "", func(s *stage) {
		s.ready()
		ctx, cancel := context.WithCancelCause(background)
		ticket, err := s.Acquire(ctx, "k", Work(0))
		s.is(err)
		why := errors.New("the user has left")
		cancel(why)
		if cause := context.Cause(ticket.Context()); cause != why {
			t.Errorf("cause %v, want %v", cause, why)
		}
		ticket = s.hold("k")
		ended := ticket.Context()
		s.is(ticket.Release(background))
		s.is(context.Cause(ended), ErrNotHeld)
		ticket = s.hold("k")
		s.is(ticket.Release(background))
		s.is(context.Cause(ticket.Context()), ErrNotHeld)
		ticket = s.hold("k", Lease(2*time.Second))
		time.Sleep(1900 * time.Millisecond)
		s.is(context.Cause(ticket.Context()), ErrLost) // though nobody has asked for it before
	})
}

// A late grant has little time to spare, but a renewal restores it.
func TestContextOfALateGrant(t *testing.T) {
	stageIt(t, "a:1", "on acquire: delay 1900ms; granted", false, func(s *stage) {
		s.ready()
		ticket := s.hold("k", Wait(8*time.Second), Lease(5*time.Second), Work(3*time.Second))
		granted := time.Now()
		<-ticket.Context().Done()
		if took := time.Since(granted); took != 3*time.Second {
			t.Errorf("the context ended after %v, want the 3 s of the work", took)
		}
	})
	placed(t, "a:1", "on acquire: delay 1900ms; granted", func(s *stage) {
		s.ready()
		ticket := s.hold("k", Wait(8*time.Second), Lease(5*time.Second), Work(3*time.Second))
		s.is(ticket.Extend(background))
		<-ticket.Context().Done()
		if left := ticket.Remaining(); left != 2*time.Second {
			t.Errorf("the context ended with %v of the renewed lease left, want 2 s", left)
		}
	})
}

func TestClose(t *testing.T) {
	play(t, "a:1", "on acquire waits: hold\non release: delay 1s; released", func(s *stage) {
		s.ready()
		s.hold("held")
		waits := s.start(background, "waits")
		synctest.Wait()
		began := time.Now()
		s.is(s.Close())
		if took := time.Since(began); took != time.Second {
			t.Errorf("Close took %v, want 1s", took)
		}
		s.either((<-waits).err, ErrIndeterminate, ErrClosed)
		if got := s.saw("a:1", "release"); len(got) != 1 || got[0].Key != "held" {
			t.Errorf("releases %+v, want one of the key that was held", got)
		}
		_, err := s.acquire("k")
		s.is(err, ErrClosed)
		s.is(s.WaitReady(background), ErrClosed)
		s.is(s.Close())
	})
	play(t, "a:1", "", func(s *stage) {
		s.ready()
		s.hold("first")
		s.hold("left").Leave()
		s.hold("second")
		last := s.hold("last").Context()
		s.is(s.Close())
		s.is(context.Cause(last), ErrNotHeld)
		if got := s.saw("a:1", "release"); len(got) != 3 {
			t.Errorf("releases %+v, want one of each key that was held", got)
		}
	})
	play(t, "a:1", "on connect always: cut", func(s *stage) {
		unsent := s.start(background, "k")
		synctest.Wait()
		s.is(s.Close())
		s.is((<-unsent).err, ErrClosed)
	})
	play(t, "a:1", "on connect always: silence", func(s *stage) {
		ready := make(chan error, 1)
		go func() { ready <- s.WaitReady(background) }()
		synctest.Wait()
		s.is(s.Close())
		s.is(<-ready, ErrClosed)
	})
	play(t, "a:1", "on acquire: hold", func(s *stage) {
		s.ready()
		unknown := s.start(background, "k", Wait(20*time.Second))
		synctest.Wait()
		s.do("on connect always: cut")
		s.do("now stall")
		s.either(s.Close(), nil, ErrReleaseUnconfirmed)
		s.is((<-unknown).err, ErrIndeterminate)
	})
	play(t, "a:1", "on release always: stall", func(s *stage) {
		s.ready()
		s.hold("k")
		began := time.Now()
		s.is(s.Close(), ErrReleaseUnconfirmed)
		if took := time.Since(began); took > 5*time.Second {
			t.Errorf("Close took %v", took)
		}
	})
}

// Connections that are given up just before the end of Close are read on for a moment, which counts too.
func TestCloseIsBounded(t *testing.T) {
	for before := time.Duration(0); before < releaseLimit; before += releaseLimit / 50 {
		play(t, "a:1", "on release always: stall", func(s *stage) {
			s.ready()
			early := s.hold("early")
			s.hold("late")
			s.is(early.Close())
			time.Sleep(before)
			began := time.Now()
			s.is(s.Close(), ErrReleaseUnconfirmed)
			if took := time.Since(began); took > 5*time.Second {
				t.Errorf("Close took %v, %v after a release", took, before)
			}
		})
	}
}

// Close tells of every key that may stay held: also of those whose release fails before it has ended. It releases any number.
func TestCloseCountsWhatStaysHeld(t *testing.T) {
	play(t, "a:1", "on release always: silence", func(s *stage) {
		s.ready()
		s.is(s.hold("k").Close())
		time.Sleep(2 * time.Second)
		for range 2 {
			if err := s.Close(); !errors.Is(err, ErrReleaseUnconfirmed) || !strings.Contains(err.Error(), "1 keys") {
				t.Errorf("Close: %v, want one key unconfirmed", err)
			}
		}
	})
	play(t, "a:1", "", func(s *stage) {
		s.ready()
		s.maxBackground = 100
		for range 3000 {
			s.hold("k")
		}
		if err := s.Close(); err != nil || len(s.saw("a:1", "release")) != 3000 {
			t.Errorf("Close: %v after %d releases, want 3000", err, len(s.saw("a:1", "release")))
		}
	})
}

// Errors are told apart by value, and know what they are about.
func TestErrors(t *testing.T) {
	play(t, "a:1", "on acquire: delay 1s; busy", func(s *stage) {
		s.ready()
		_, err := s.acquire("seat-12")
		var e *Error
		if !errors.As(err, &e) || e.Kind != ErrBusy || e.Key != "seat-12" || e.Owner == 0 || e.Addr != "a:1" || e.After != time.Second {
			t.Errorf("error %+v", err)
		}
		cause := errBusyUnknown
		if s.knows {
			cause = errAtCapacity
		}
		if want := `acquire "seat-12": busy at a:1 after 1s: ` + cause.Error(); err.Error() != want {
			t.Errorf("error %q, want %q", err, want)
		}
	})
	play(t, "a:1", "on connect always: cut", func(s *stage) {
		if _, err := s.acquire("seat-12", Wait(time.Second)); err == nil || strings.Contains(err.Error(), "\n") {
			t.Errorf("error %q, want one line", err)
		}
	})
	all := []error{ErrInvalidInput, ErrUnsupportedDuration, ErrInsufficientLease, ErrTimeout, ErrBusy, ErrIndeterminate, ErrCanceled,
		ErrNotConnected, ErrAuthFailed, ErrForbidden, ErrClosed, ErrNotHeld, ErrReleaseUnconfirmed, ErrLost}
	for i, a := range all {
		for j, b := range all {
			if errors.Is(&Error{Kind: a}, b) != (i == j) {
				t.Errorf("%v and %v", a, b)
			}
		}
	}
}

func TestOpenRefuses(t *testing.T) {
	for _, c := range []struct {
		addrs string
		opt   Option
	}{
		{"", nil}, {",", nil}, {"a:1,a:1", nil}, {":5225", nil}, {"a:0", nil}, {"a:65536", nil}, {"http://a:1", nil}, {"a:1", TLS("no-such-file")}, {"a:1", TLS("ticket_test.go")},
		{"a:1", Token(strings.Repeat("s", 257))},
	} {
		opts := []Option{}
		if c.opt != nil {
			opts = append(opts, c.opt)
		}
		if _, err := Open(c.addrs, opts...); !errors.Is(err, ErrInvalidInput) {
			t.Errorf("Open(%q) = %v, want %v", c.addrs, err, ErrInvalidInput)
		}
	}
}
