package client

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/client/internal/lease"
)

// The tests of this file use a lease of 30 s and 1 s of work, so the context of a ticket ends when 1 s is left.

// wire is a way to ask for keys, with its own frame and its own way to count the lease.
type wire struct {
	name   string
	places bool
	keys   []string
}

var wires = []wire{
	{"base", false, []string{"seat-12"}},
	{"timed", true, []string{"seat-12"}},
	{"key set", true, []string{"seat-12", "seat-13"}},
}

// renewingWires leaves out the base protocol, which can neither renew a lease nor resend an acquire.
var renewingWires = wires[1:]

// onWires runs a test on each wire. Its function acquire asks for the wire's keys.
func onWires(t *testing.T, wires []wire, script string, test func(s *stage, acquire func(...AcquireOption) (*Ticket, error))) {
	t.Helper()
	for _, w := range wires {
		t.Run(w.name, func(t *testing.T) {
			stageIt(t, "a:1", script, w.places, func(s *stage) {
				s.ready()
				test(s, func(opts ...AcquireOption) (*Ticket, error) {
					terms := []AcquireOption{Wait(20 * time.Second), Work(time.Second), Lease(30 * time.Second)}
					return s.AcquireAll(background, w.keys, append(terms, opts...)...)
				})
			})
		})
	}
}

func (s *stage) granted(ticket *Ticket, err error) *Ticket {
	s.Helper()
	s.is(err)
	return ticket
}

// suspend lets time pass in which no timer runs.
func (s *stage) suspend(d time.Duration) {
	synctest.Wait()
	s.slept.Add(int64(d))
}

// expectLeft checks the lease that the ticket reports, and the one that a fence finds in its context.
func (s *stage) expectLeft(ticket *Ticket, want time.Duration) {
	s.Helper()
	if left := ticket.Remaining(); left != want {
		s.Errorf("%v left, want %v", left, want)
	}
	carried, found := lease.FromContext(ticket.Context(), ticket.Token())
	if !found || carried.Remaining() != want {
		s.Errorf("the context does not carry a lease of %v", want)
	}
}

// expectEnd checks all reports of a lease that is not renewed again, until it is over.
func (s *stage) expectEnd(ticket *Ticket, left time.Duration) {
	s.Helper()
	s.expectLeft(ticket, left)
	began := time.Now()
	<-ticket.Context().Done()
	s.is(context.Cause(ticket.Context()), ErrLost)
	if took := time.Since(began); took != left-time.Second {
		s.Errorf("the context ended after %v of %v", took, left)
	}
	time.Sleep(time.Second)
	s.expectLeft(ticket, 0)
}

func TestLeaseOfALateGrant(t *testing.T) {
	onWires(t, wires, "on acquire: delay 1500ms; granted", func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
		s.expectEnd(s.granted(acquire()), 28500*time.Millisecond)
	})
}

func TestLeaseOfAResentAcquire(t *testing.T) {
	for name, c := range map[string]struct {
		answer string
		left   time.Duration
	}{
		"the first copy was granted":  {"granted age=0", 28 * time.Second},
		"the second copy was granted": {"granted", 29 * time.Second},
		"the age is in the future":    {"granted age=60000", 30 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			script := "on acquire: delay 1s; cut\non acquire: delay 1s; " + c.answer
			onWires(t, renewingWires, script, func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
				s.expectEnd(s.granted(acquire()), c.left)
			})
		})
	}
}

func TestLeaseOfALateRenewal(t *testing.T) {
	for name, c := range map[string]struct {
		script string
		left   time.Duration
	}{
		"late":    {"on extend: delay 1500ms; extended", 28500 * time.Millisecond},
		"retried": {"on extend: delay 1s; cut\non extend: delay 1s; extended", 28 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			onWires(t, renewingWires, c.script, func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
				ticket := s.granted(acquire())
				time.Sleep(10 * time.Second)
				s.is(ticket.Extend(background))
				s.expectEnd(ticket, c.left)
			})
		})
	}
}

// The second call gets the reply to the frame of the first.
func TestLeaseOfASharedRenewal(t *testing.T) {
	const script = "on extend: delay 1500ms; extended\nb:1> on connect always: stall"
	stageIt(t, "a:1,b:1", script, true, func(s *stage) {
		ticket := s.hold("k")
		time.Sleep(10 * time.Second)
		first := make(chan error)
		go func() { first <- ticket.Extend(background) }() // ends with the reply
		time.Sleep(time.Second)
		s.is(ticket.Extend(background))
		s.is(<-first)
		s.expectEnd(ticket, 28500*time.Millisecond)
	})
}

func TestLeaseOfALateAutomaticRenewal(t *testing.T) {
	const script = "on extend: delay 1500ms; extended\non extend always: hold"
	onWires(t, renewingWires, script, func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
		ticket := s.granted(acquire(KeepAlive()))
		for len(s.saw("a:1", "extend")) == 0 {
			time.Sleep(time.Millisecond)
		}
		time.Sleep(2 * time.Second)
		if left := ticket.Remaining(); left > 28*time.Second || left < 27*time.Second {
			s.Fatalf("%v left 2 s after the renewal was sent", left)
		}
		s.expectEnd(ticket, ticket.Remaining())
	})
}

// The grant has too little left for the work, so the acquire renews it before it returns.
func TestLeaseOfARenewalWithinTheAcquire(t *testing.T) {
	const script = "on acquire: delay 1500ms; granted\non extend: delay 800ms; extended"
	onWires(t, renewingWires, script, func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
		s.expectLeft(s.granted(acquire(Lease(2*time.Second))), 1200*time.Millisecond)
	})
	const tooLate = "on acquire: delay 1500ms; granted\non extend: delay 1200ms; extended"
	onWires(t, renewingWires, tooLate, func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
		_, err := acquire(Lease(2 * time.Second))
		s.is(err, ErrInsufficientLease)
	})
}

func TestFailedRenewalAddsNoLease(t *testing.T) {
	for _, answer := range []string{"hold", "cut", "error no_leader"} {
		script := "on extend always: " + answer
		onWires(t, renewingWires, script, func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
			ticket := s.granted(acquire())
			began := time.Now()
			time.Sleep(10 * time.Second)
			s.is(ticket.Extend(background), ErrIndeterminate)
			s.expectEnd(ticket, 30*time.Second-time.Since(began))
		})
	}
	onWires(t, renewingWires, "on extend: delay 1s; not-held", func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
		ticket := s.granted(acquire())
		s.is(ticket.Context().Err())
		s.is(ticket.Extend(background), ErrNotHeld)
		s.is(context.Cause(ticket.Context()), ErrLost)
		s.expectLeft(ticket, 0)
	})
}

// Each report is the first call after the suspend, so none can rely on another's reading of the clock.
func TestEachReportNoticesASuspend(t *testing.T) {
	reports := map[string]func(*Ticket) bool{
		"Remaining": func(ticket *Ticket) bool { return ticket.Remaining() == 0 },
		"Context":   func(ticket *Ticket) bool { return errors.Is(context.Cause(ticket.Context()), ErrLost) },
	}
	for name, isLost := range reports {
		for _, opts := range [][]AcquireOption{nil, {KeepAlive()}} {
			t.Run(fmt.Sprint(name, " with options: ", len(opts)), func(t *testing.T) {
				onWires(t, wires, "on extend always: hold", func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
					ticket := s.granted(acquire(opts...))
					s.suspend(30 * time.Second)
					if !isLost(ticket) {
						s.Error("the ticket is not lost")
					}
				})
			})
		}
	}
}

func TestContextEndsWithinASecondOfASuspend(t *testing.T) {
	for _, opts := range [][]AcquireOption{nil, {KeepAlive()}} {
		onWires(t, wires, "on extend always: hold", func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
			working := s.granted(acquire(opts...)).Context()
			s.suspend(30 * time.Second)
			time.Sleep(time.Second)
			synctest.Wait()
			s.is(context.Cause(working), ErrLost)
		})
	}
}

func TestSuspendBeforeAReplyCountsAgainstTheLease(t *testing.T) {
	suspendSoon := func(s *stage, d time.Duration) {
		time.AfterFunc(500*time.Millisecond, func() { s.slept.Add(int64(d)) })
	}
	onWires(t, wires, "on acquire: delay 1s; granted", func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
		suspendSoon(s, time.Second)
		s.expectEnd(s.granted(acquire()), 28*time.Second)
	})
	const unrenewed = "on acquire: delay 1s; granted\non extend: not-held"
	onWires(t, wires, unrenewed, func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
		suspendSoon(s, 3*time.Second)
		_, err := acquire(Lease(3 * time.Second))
		s.is(err, ErrInsufficientLease)
	})
	onWires(t, renewingWires, "on extend: delay 1s; extended", func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
		ticket := s.granted(acquire())
		time.Sleep(10 * time.Second)
		suspendSoon(s, time.Second)
		s.is(ticket.Extend(background))
		s.expectEnd(ticket, 28*time.Second)
	})
}

func TestTicketThatWasGivenUpHasNoLease(t *testing.T) {
	for name, giveUp := range map[string]func(*stage, *Ticket){
		"Release":      func(_ *stage, ticket *Ticket) { _ = ticket.Release(background) },
		"Close":        func(_ *stage, ticket *Ticket) { _ = ticket.Close() },
		"Leave":        func(_ *stage, ticket *Ticket) { ticket.Leave() },
		"Broker.Close": func(s *stage, _ *Ticket) { _ = s.Close() },
	} {
		t.Run(name, func(t *testing.T) {
			onWires(t, wires, "on release always: hold", func(s *stage, acquire func(...AcquireOption) (*Ticket, error)) {
				ticket := s.granted(acquire())
				working := ticket.Context()
				giveUp(s, ticket)
				s.is(context.Cause(working), ErrNotHeld)
				s.expectLeft(ticket, 0)
			})
		})
	}
}
