package server

import (
	"fmt"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/server/internal/admin"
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

func TestARenewingHolderDoesNotHideAStuckOne(t *testing.T) {
	var o overview
	o.see(&locktable.KeyView{Key: []byte("job"), Token: 1, Held: time.Hour, Waiters: 1, Renewing: true})
	o.see(&locktable.KeyView{Key: []byte("seat"), Token: 2, Held: time.Minute, Waiters: 1})
	job, seat := admin.KeyTime{Key: "job", Time: time.Hour, Renewing: true}, admin.KeyTime{Key: "seat", Time: time.Minute}
	if o.longestHold != job || o.longestUnrenewed != seat {
		t.Errorf("longest hold %v, longest unrenewed hold %v", o.longestHold, o.longestUnrenewed)
	}
}

func TestOverviewVisitsOnlyQueuesAndMissesNone(t *testing.T) {
	const keys, queues = 10 * queuesPerLook, 3 * queuesPerLook
	limits := locktable.Limits{MaxKeys: 2 * keys, MaxWaiters: 10, MaxTotalWaiters: keys}
	d := newDesk(t, deskSizes{loops: 1, requests: 16, replies: 16, limits: limits}).decider
	clock := time.Duration(0)
	acquire := func(i int) {
		clock += time.Millisecond
		key := fmt.Sprint("seat-", i)
		set := append([]byte{byte(len(key))}, key...)
		d.table.Acquire(clock, &locktable.Acquire{Session: d.operators.session, ID: 1, Keys: set, Wait: time.Hour, Lease: time.Hour})
		d.propose(clock)
	}
	for i := range keys {
		acquire(i)
	}
	for i := range queues { // the longest hold with a waiter has the latest queue
		acquire(queues - i)
	}
	d.now = func() time.Duration { return clock }

	s := &Server{decider: d}
	n := admin.Numbers{Table: d.table.Counts()}
	s.lookOver(&n)
	if n.OldestWait.Key != fmt.Sprint("seat-", queues) || n.LongestHold.Key != "seat-1" {
		t.Errorf("oldest wait %v, longest hold %v", n.OldestWait, n.LongestHold)
	}
	if !s.pacer.paidAt.IsZero() {
		t.Error("the overview has walked all keys")
	}
}
