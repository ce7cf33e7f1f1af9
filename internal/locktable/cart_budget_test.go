package locktable_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// Far fewer carts than the limit exhaust the byte budget once each has grown to 16 long keys.
func TestCartChangeKeepsToTheByteBudget(t *testing.T) {
	const carts, budget, largeCart = 1000, 2 << 20, 6 << 10 // the budget includes the headroom
	grow := func(cart int) *locktable.ReservationRequest {
		words := []string{buyerID(cart), "changes"}
		for key := range 16 {
			words = append(words, fmt.Sprintf("%064d%064d", cart, key))
		}
		return parseReservation(words)
	}
	for name, inFlight := range map[string]bool{"one at a time": false, "all in flight": true} {
		t.Run(name, func(t *testing.T) {
			limits := roomy
			limits.MaxReservations = carts
			s := newSaleTable(limits)
			for cart := range carts {
				s.play(fmt.Sprintf("%s puts seat-%d", buyerID(cart), cart))
			}
			results := make([]error, carts)
			for cart := range carts {
				q := grow(cart)
				q.Done = func(_ locktable.Reservation, err error) { results[cart] = err }
				s.SubmitReservation(s.now, q)
				if !inFlight {
					s.flush()
				}
			}
			s.flush()
			if bytes := s.ReservationCounts().Bytes; bytes > budget || bytes < budget-largeCart {
				t.Fatalf("the carts take %d bytes, want just under %d", bytes, budget)
			}
			const last = carts - 1
			if results[0] != nil || !errors.Is(results[last], locktable.ErrBusy) {
				t.Fatalf("the first change got %v and the last %v, want success and ErrBusy", results[0], results[last])
			}
			v, err := s.request(parseReservation([]string{buyerID(last), "gets"}))
			if err != nil || strings.Join(v.Keys, " ") != fmt.Sprint("seat-", last) {
				t.Errorf("after its rejected change, the cart is %+v, %v", v, err)
			}
			s.play(buyerID(0)+" changes a", buyerID(1)+" changes b")
			if _, err := s.request(grow(last)); err != nil {
				t.Errorf("after two carts have shrunk: %v", err)
			}
		})
	}
}
