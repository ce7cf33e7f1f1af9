package admin

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

func TestKeysNameTheirReservations(t *testing.T) {
	src, url := startPages(t)
	cartOf := func(seat string) string { return strings.Repeat("cart-", 12) + seat }
	for i := range 3 * keysKept {
		seat := fmt.Sprintf("seat-%03d", i)
		terms := locktable.Terms{Keys: append([]byte{byte(len(seat))}, seat...), Lease: time.Minute, Idle: time.Minute, Claim: time.Minute}
		src.run(func(table *locktable.Table) {
			table.SubmitReservation(0, &locktable.ReservationRequest{
				Op: locktable.PutReservation, ID: cartOf(seat), Terms: terms, Done: func(locktable.Reservation, error) {},
			})
		})
	}
	src.acquire(0, 1, "web", "a-lock")

	var list answer.Keys
	getJSON(t, url+"/keys?limit=100", &list)
	if len(list.Keys) != 100 || list.Keys[0].Key != "a-lock" || list.Keys[0].ReservationID != "" {
		t.Fatalf("want 100 keys, the first a lock without a reservation: %+v", list.Keys)
	}
	var one answer.KeyWithQueue
	getJSON(t, url+"/keys/seat-012", &one)
	for _, k := range append(list.Keys[1:], one.Key) {
		if k.ReservationID != cartOf(k.Key) {
			t.Errorf("%s is held by %q", k.Key, k.ReservationID)
		}
	}
}
