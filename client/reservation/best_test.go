package reservation_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
)

const cartLease = 10 * time.Minute

// A venue is a hall on a test server, with the shop's record of sold seats.
type venue struct {
	t       *testing.T
	server  *clienttest.Server
	tickets *reservation.Client
	seats   []string
	rows    [][]string
	hall    *reservation.SeatMap
	sold    []string
	// onSold, if set, runs after an attempt has read the map and the sold seats.
	onSold func()
}

// inVenue runs test in virtual time.
func inVenue(t *testing.T, rows, rowLength int, test func(*testing.T, *venue)) {
	synctest.Test(t, func(t *testing.T) {
		v := &venue{t: t, server: clienttest.NewServer(t)}
		for i := range rows * rowLength {
			v.seats = append(v.seats, fmt.Sprintf("seat-%04d", i))
		}
		v.rows = slices.Collect(slices.Chunk(v.seats, rowLength))
		v.tickets = v.server.Reservations()
		v.hall = v.tickets.SeatMap(v.seats)
		test(t, v)
	})
}

func (v *venue) request(count int) reservation.PickRequest {
	sold := func(context.Context) ([]string, error) {
		known := v.sold
		if v.onSold != nil {
			v.onSold()
		}
		return known, nil
	}
	return reservation.PickRequest{Count: count, Rows: v.rows, Sold: sold, Lease: cartLease}
}

// expect requires that a pick gets the seats that begin at first.
func (v *venue) expect(id string, count, first int) *reservation.Reservation {
	v.t.Helper()
	cart, err := v.hall.Pick(v.t.Context(), id, v.request(count))
	if err != nil {
		v.t.Fatalf("pick for %s: %v", id, err)
	}
	if want := v.seats[first : first+count]; !slices.Equal(cart.Keys(), want) {
		v.t.Fatalf("%s got %q, want %q", id, cart.Keys(), want)
	}
	return cart
}

func (v *venue) expectError(id string, req reservation.PickRequest, want error) {
	v.t.Helper()
	if cart, err := v.hall.Pick(v.t.Context(), id, req); cart != nil || !errors.Is(err, want) {
		v.t.Fatalf("pick for %s: got %v, want %v", id, err, want)
	}
}

func (v *venue) create(id string, req reservation.Request) *reservation.Reservation {
	v.t.Helper()
	cart, err := v.tickets.Create(v.t.Context(), id, req)
	if err != nil {
		v.t.Fatal(err)
	}
	return cart
}

// fill puts seats into carts of four.
func (v *venue) fill(seats []string) {
	for four := range slices.Chunk(seats, 4) {
		v.create(reservation.NewID(), reservation.Request{Keys: four, Lease: cartLease})
	}
}

func TestPickPassesOverHeldAndSoldSeats(t *testing.T) {
	inVenue(t, 2, 6, func(t *testing.T, v *venue) {
		v.sold = []string{v.seats[1], "a seat of another hall"}
		v.fill(v.seats[4:5])
		if left := v.expect("three", 3, 6).Remaining(); left < cartLease-time.Second {
			t.Errorf("the lease has %v left", left)
		}
		v.expect("two", 2, 2)
		v.expectError("four", v.request(4), reservation.ErrUnavailable)
		v.expect("one", 1, 0)
	})
}

func TestPickLooksBeyondAThousandSeatsInCarts(t *testing.T) {
	inVenue(t, 60, 40, func(_ *testing.T, v *venue) {
		v.fill(v.seats[:1000])
		v.expect("behind", 4, 1000)
	})
}

func TestPickTriesAgainIfOthersTookAllItsCandidates(t *testing.T) {
	inVenue(t, 60, 40, func(_ *testing.T, v *venue) {
		v.onSold = sync.OnceFunc(func() { v.fill(v.seats[:1000]) })
		v.expect("overtaken", 4, 1000)
	})
}

func TestPickGivesUp(t *testing.T) {
	for name, test := range map[string]struct{ rows, attempts int }{
		"at once if it has offered every seat": {25, 1},
		"after the time for retries":           {100, 2},
	} {
		t.Run(name, func(t *testing.T) {
			inVenue(t, test.rows, 40, func(t *testing.T, v *venue) {
				attempts := 0
				v.onSold = func() {
					v.fill(v.seats[attempts*1000:][:1000])
					attempts++
					time.Sleep(10 * time.Second)
				}
				v.expectError("late", v.request(4), reservation.ErrUnavailable)
				if attempts != test.attempts {
					t.Errorf("%d attempts, want %d", attempts, test.attempts)
				}
			})
		})
	}
}

func TestARepeatedPickReturnsItsCart(t *testing.T) {
	for name, rows := range map[string]int{"with seats left": 3, "with the last seats": 1} {
		t.Run(name, func(t *testing.T) {
			inVenue(t, rows, 2, func(t *testing.T, v *venue) {
				var clicks sync.WaitGroup
				serials := make([]string, 8)
				for i := range serials {
					clicks.Go(func() {
						cart, err := v.hall.Pick(t.Context(), "cart", v.request(2))
						if err != nil {
							t.Error(err)
							return
						}
						serials[i] = cart.Serial()
					})
				}
				clicks.Wait()
				serials = append(serials, v.expect("cart", 2, 0).Serial())
				if len(slices.Compact(serials)) != 1 {
					t.Errorf("got the serials %q", serials)
				}
			})
		})
	}
}

func TestPickRefusesAnotherCartWithItsID(t *testing.T) {
	for name, rows := range map[string]int{"with seats left": 9, "without": 2} {
		t.Run(name, func(t *testing.T) {
			inVenue(t, rows, 6, func(_ *testing.T, v *venue) {
				s := v.seats
				v.sold = s[8:9]
				for id, keys := range map[string][]string{
					"apart": {s[0], s[2]}, "fewer": {s[1]}, "two-rows": s[5:7], "sold": s[7:9], "more": s[9:12], "elsewhere": {"x", "y"},
				} {
					v.create(id, reservation.Request{Keys: keys})
				}
				v.fill(s[3:5])
				v.create("waiting", reservation.Request{Keys: s[3:5], Queue: new(true)})
				for _, id := range []string{"apart", "fewer", "two-rows", "sold", "more", "elsewhere", "waiting"} {
					v.expectError(id, v.request(2), reservation.ErrConflict)
				}
				_, err := v.hall.Pick(v.t.Context(), "sold", v.request(2))
				if !strings.Contains(fmt.Sprint(err), "look for the buyer's order") {
					v.t.Errorf("the conflict with a sold cart does not name its cure: %v", err)
				}
			})
		})
	}
}

func TestPickReadsTheMapBeforeTheSoldSeats(t *testing.T) {
	inVenue(t, 1, 4, func(_ *testing.T, v *venue) {
		first := v.expect("first", 2, 0)
		v.onSold = func() {
			v.sold = first.Keys()
			v.server.ExpireReservation("first")
		}
		v.expect("second", 2, 2)
	})
}

func TestPickRejectsBadArguments(t *testing.T) {
	inVenue(t, 60, 40, func(t *testing.T, v *venue) {
		v.onSold = func() { t.Error("an invalid pick was attempted") }
		noSold, wrongSeat, failing := v.request(2), v.request(2), v.request(2)
		noSold.Sold = nil
		wrongSeat.Rows = append(slices.Clone(v.rows), []string{"seat-x"})
		for _, req := range []reservation.PickRequest{v.request(0), v.request(-1), v.request(17), noSold, wrongSeat} {
			v.expectError("cart", req, reservation.ErrInvalid)
		}
		v.expectError("a/b", v.request(2), reservation.ErrInvalid)

		errDatabase := errors.New("the database is down")
		failing.Sold = func(context.Context) ([]string, error) { return nil, errDatabase }
		v.expectError("cart", failing, errDatabase)
		if v.server.Held(v.seats[0]) {
			t.Error("a failed pick holds a seat")
		}
	})
}

// A buyer arrives every second, and the shop reads its sold seats every ten. The sale outlasts the retirement of its first carts.
func TestNoPickGetsTheSeatsOfARetiredCart(t *testing.T) {
	inVenue(t, 20, 10, func(_ *testing.T, v *venue) {
		var recorded []string
		for buyer := range 100 {
			if buyer%10 == 0 {
				v.sold = recorded
			}
			cart := v.expect(fmt.Sprint("buyer-", buyer), 2, 2*buyer)
			recorded = append(recorded, cart.Keys()...)
			cart.Retire()
			time.Sleep(time.Second)
		}
		v.expectError("late", v.request(1), reservation.ErrUnavailable)
	})
}
