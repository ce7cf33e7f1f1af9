package server

import (
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/admin"
	"github.com/ticketing-go/ticketing/locktable"
)

// overview is what a look at all keys found. It is shared by all who ask, since a look costs the table time.
type overview struct {
	mu                      sync.Mutex
	until                   time.Time // before it nobody looks again
	oldestWait, longestHold admin.KeyTime
	idle                    int // free keys whose first waiter needs nothing else
	behindReservations      int
	anyReserved             bool // a reservation holds some key
}

// overviewRest: after a look at all keys there is none for this many times as long as it took. The look itself mostly pauses (inspect.go),
// so all this takes a thirtieth of the table's time at most, also with a million keys.
const overviewRest = 4

// lookOver tells of the keys that are waited for.
func (s *Server) lookOver(n *admin.Numbers) {
	o := &s.overview
	o.mu.Lock()
	defer o.mu.Unlock()
	if began := time.Now(); began.After(o.until) {
		o.oldestWait, o.longestHold, o.idle, o.behindReservations = admin.KeyTime{}, admin.KeyTime{}, 0, 0
		if n.Table.Waiters > 0 {
			o.anyReserved = n.Reservations.Keys > 0
			s.WalkKeys(o.see, nil)
		}
		took := time.Since(began)
		for _, k := range [2]*admin.KeyTime{&o.oldestWait, &o.longestHold} {
			if k.Key != "" {
				k.Time += took // it was seen as it was when the walk began
			}
		}
		o.until = time.Now().Add(overviewRest * took)
	}
	n.OldestWait, n.LongestHold, n.IdleKeys = o.oldestWait, o.longestHold, o.idle
	n.BehindReservations = o.behindReservations
}

func (o *overview) see(v *locktable.KeyView) {
	if v.Waiters == 0 {
		return
	}
	if v.Reserved { // a cart is held for minutes by design
		o.behindReservations += v.Waiters
		return
	}
	if o.anyReserved && v.Token == 0 && !v.Idle {
		return // kept for a key set, whose wait counts at the key that blocks it
	}
	if v.Idle {
		o.idle++
	}
	if o.oldestWait.Key == "" || v.OldestWait > o.oldestWait.Time {
		o.oldestWait = admin.KeyTime{Key: string(v.Key), Time: v.OldestWait}
	}
	if v.Token != 0 && (o.longestHold.Key == "" || v.Held > o.longestHold.Time) {
		o.longestHold = admin.KeyTime{Key: string(v.Key), Time: v.Held, Holder: v.Client}
	}
}
