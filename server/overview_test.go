package server

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/locktable"
)

func TestOverviewIgnoresWaitsCausedByReservations(t *testing.T) {
	o := overview{anyReserved: true}
	o.see(&locktable.KeyView{Key: []byte("cart"), Token: 1, Reserved: true, Held: time.Hour, Waiters: 2, OldestWait: time.Hour})
	o.see(&locktable.KeyView{Key: []byte("rest-of-the-set"), Waiters: 1, OldestWait: time.Hour})
	o.see(&locktable.KeyView{Key: []byte("lock"), Token: 2, Held: time.Minute, Waiters: 1, OldestWait: time.Minute})
	if o.oldestWait.Key != "lock" || o.longestHold.Key != "lock" || o.behindReservations != 2 {
		t.Errorf("oldest wait %v, longest hold %v, %d behind reservations", o.oldestWait, o.longestHold, o.behindReservations)
	}
}
