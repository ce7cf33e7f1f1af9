package clienttest_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
)

func is(t *testing.T, want, err error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Fatalf("got %v, want %v", err, want)
	}
}

func create(t *testing.T, c *reservation.Client, id string, req reservation.Request) *reservation.Reservation {
	t.Helper()
	r, err := c.Create(t.Context(), id, req)
	is(t, nil, err)
	return r
}

func wantState(t *testing.T, r *reservation.Reservation, want reservation.State) {
	t.Helper()
	err := r.Poll(t.Context())
	if got := r.Status().State; got != want {
		t.Fatalf("%s is %s, want %s (%v)", r.ID(), got, want, err)
	}
}

func wantEnded(t *testing.T, r *reservation.Reservation, want reservation.Cause) {
	t.Helper()
	wantState(t, r, reservation.Ended)
	if got := r.Status().Ended; got != want {
		t.Fatalf("%s ended as %q, want %q", r.ID(), got, want)
	}
}

func cart(keys ...string) reservation.Request {
	return reservation.Request{Keys: keys, Lease: 15 * time.Minute, Queue: new(true)}
}

func TestAdvanceExpiresCartsAndWaiters(t *testing.T) {
	server := clienttest.NewServer(t)
	server.Freeze()
	c := server.Reservations()
	first := create(t, c, "first", cart("a"))
	second := create(t, c, "second", cart("a"))
	if n := server.Waiters("a"); n != 1 {
		t.Errorf("%d waiters", n)
	}
	server.Advance(14 * time.Minute)
	wantState(t, first, reservation.Held)
	wantEnded(t, second, reservation.CauseIdle)
	server.Advance(2 * time.Minute)
	wantEnded(t, first, reservation.CauseExpired)
}

func TestSemaphoreOpensAndAdmitsAtItsRate(t *testing.T) {
	server := clienttest.NewServer(t)
	server.Freeze()
	c, admin, ctx := server.Reservations(), server.Admin(), t.Context()
	is(t, nil, admin.SetSemaphore(ctx, "door", reservation.Controls{Capacity: new(2), Rate: "6/m", OpenAt: server.Now().Add(20 * time.Second)}))
	visit := reservation.Request{Semaphore: "door", Lease: 10 * time.Minute}
	first, second := create(t, c, "first", visit), create(t, c, "second", visit)
	wantState(t, first, reservation.Waiting)
	server.Advance(21 * time.Second)
	wantState(t, first, reservation.Held)
	wantState(t, second, reservation.Waiting)
	server.Advance(10 * time.Second)
	wantState(t, second, reservation.Held)

	is(t, reservation.ErrRejected, admin.DeleteSemaphore(ctx, "door"))
	is(t, reservation.ErrUnknownSemaphore, admin.PauseSemaphore(ctx, "other"))
	is(t, reservation.ErrInvalid, admin.SetSemaphore(ctx, "door", reservation.Controls{Rate: "fast"}))
	is(t, nil, admin.CloseSemaphore(ctx, "door", "sold out"))
	door, err := c.Semaphore(ctx, "door")
	if err != nil || door.Inside != 2 || door.Reason != "sold out" {
		t.Errorf("%+v, %v", door, err)
	}
}

func TestExpiryOnDemand(t *testing.T) {
	server := clienttest.NewServer(t)
	server.SetSemaphore("door", 1)
	c := server.Reservations()
	var buyers []*reservation.Reservation
	for _, id := range []string{"a", "b", "c", "d"} {
		buyers = append(buyers, create(t, c, id, reservation.Request{Semaphore: "door"}))
	}
	server.ExpireReservation("c")
	wantEnded(t, buyers[2], reservation.CauseIdle)
	server.Expire("door#0")
	wantEnded(t, buyers[0], reservation.CauseExpired)
	server.ExpireReservation("b")
	wantEnded(t, buyers[1], reservation.CauseMissed)
	wantState(t, buyers[3], reservation.Held)
}

// No time passes in the bubble, so no regular renewal reveals the loss.
func TestHoldLearnsOfAnExpiryAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := clienttest.NewServer(t)
		c, start := server.Reservations(), time.Now()
		for _, expire := range []func(){func() { server.Expire("a") }, func() { server.Advance(time.Hour) }} {
			is(t, reservation.ErrLost, c.Hold(t.Context(), cart("a"), func(ctx context.Context, _ *reservation.Reservation) error {
				expire()
				<-ctx.Done()
				return nil
			}))
		}
		is(t, reservation.ErrLost, c.Hold(t.Context(), cart("a"), func(ctx context.Context, _ *reservation.Reservation) error {
			server.Revoke("a")
			synctest.Wait()
			is(t, nil, ctx.Err())
			return nil
		}))
		if took := time.Since(start); took > 0 {
			t.Errorf("it took %v", took)
		}
	})
}

func TestReservationsQueueBehindLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := clienttest.NewServer(t)
		ticket := hold(t, server.Broker(), "a")
		waiter := create(t, server.Reservations(), "waiter", cart("a"))
		time.AfterFunc(10*time.Second, func() { ticket.Close() })
		is(t, nil, waiter.Wait(t.Context(), nil))
		if waiter.Token() <= ticket.Token() {
			t.Errorf("token %d after %d", waiter.Token(), ticket.Token())
		}
	})
}

func TestCartChangeOverTheURL(t *testing.T) {
	server := clienttest.NewServer(t)
	c, err := reservation.New(server.URL(), reservation.Options{Token: "any"})
	is(t, nil, err)
	defer c.Close()
	is(t, nil, c.Ready(t.Context()))
	create(t, c, "user:42", cart("a", "b"))
	same := c.Ref("user:42", "")
	is(t, nil, same.Change(t.Context(), []string{"c", "b"}))
	states, err := c.Lookup(t.Context(), []string{"a"})
	if err != nil || states["a"] != reservation.KeyFree || !slices.Equal(same.Keys(), []string{"b", "c"}) {
		t.Errorf("states %v, keys %q, error %v", states, same.Keys(), err)
	}
	server.Expire("c")
	wantEnded(t, same, reservation.CauseExpired)
}

// The client would warn of a server without streams.
func TestHooksReachTheCallsOfAStream(t *testing.T) {
	var log strings.Builder
	defer slog.SetDefault(slog.Default())
	slog.SetDefault(slog.New(slog.NewTextHandler(&log, nil)))
	server := clienttest.NewServer(t)
	server.Freeze()
	c, err := reservation.New(server.URL(), reservation.Options{}) // left open, which must not delay the cleanup
	is(t, nil, err)
	holder := create(t, c, "holder", cart("a"))
	waiter := create(t, c, "waiter", reservation.Request{Keys: []string{"a"}, Queue: new(true), Lease: time.Minute})
	is(t, nil, waiter.Wait(t.Context(), func(reservation.Status) { server.Expire("a") }))
	wantEnded(t, holder, reservation.CauseExpired)
	server.Advance(2 * time.Minute)
	wantEnded(t, waiter, reservation.CauseExpired)
	if log.Len() > 0 {
		t.Errorf("the client logged %q", log.String())
	}
}

func TestOperatorOfTheDouble(t *testing.T) {
	s := clienttest.NewServer(t)
	s.SetSemaphore("door", 1)
	ctx, c, admin := t.Context(), s.Reservations(), s.Admin()
	door := reservation.Request{Semaphore: "door", Lease: time.Minute}
	first, second, third := create(t, c, "first", door), create(t, c, "second", door), create(t, c, "third", door)
	_, err := admin.Promote(ctx, reservation.Target{ID: "third"}, "")
	is(t, nil, err)
	var order []string
	for r, err := range admin.Reservations(ctx, "door") {
		is(t, nil, err)
		order = append(order, r.ID)
	}
	if !slices.Equal(order, []string{"first", "third", "second"}) {
		t.Errorf("order %q", order)
	}
	_, err = admin.Remove(ctx, reservation.Target{ID: "first"}, "")
	is(t, nil, err)
	wantEnded(t, first, reservation.CauseRemoved)
	wantState(t, third, reservation.Held)
	is(t, nil, admin.PurgeSemaphore(ctx, "door", reservation.Purge{}))
	wantEnded(t, second, reservation.CauseRemoved)
	_, err = admin.Reservation(ctx, reservation.Target{ID: "nobody"})
	is(t, reservation.ErrNotFound, err)
}

func TestSeatMapsAndPicks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := clienttest.NewServer(t).Reservations()
		seats := []string{"a1", "a2", "a3", "a4", "a5"}
		hall := c.SeatMap(seats)
		wantStates := func(want string) {
			t.Helper()
			if got, err := hall.States(t.Context()); got != want || err != nil {
				t.Fatalf("got %q and %v, want %q", got, err, want)
			}
		}
		wantStates("fffff")
		create(t, c, "first", cart("a2"))
		create(t, c, "waiter", cart("a2", "a3"))
		pair := reservation.Request{Pick: 2, From: [][]string{seats}, Lease: time.Minute}
		if got := create(t, c, "pair", pair).Keys(); !slices.Equal(got, seats[3:]) {
			t.Errorf("picked %q", got)
		}
		wantStates("fhqhh")
		_, err := c.Create(t.Context(), "late", pair)
		is(t, reservation.ErrUnavailable, err)
		time.Sleep(2 * time.Minute)
		wantStates("fhqff")
	})
}
