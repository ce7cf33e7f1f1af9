package clientsuite

import (
	"fmt"
	"slices"
	"sync/atomic"
	"time"
)

// dialPatience is the time after which a dial is overdue.
const dialPatience = 500 * time.Millisecond

// distinctIDs counts the reservations that these requests concern.
func distinctIDs(records []record) int {
	ids := map[string]bool{}
	for _, r := range records {
		ids[r.id] = true
	}
	return len(ids)
}

// openOnStream returns a driver whose current cart was created on a stream. A stall can make a dial overdue, so it may try several.
func (s *stage) openOnStream() *driver {
	var d *driver
	s.await("a creation on a stream", func() bool {
		d = s.open(s.url)
		d.do("create cart keys=a lease=900", "ok")
		return s.latest(create).streamed
	})
	return d
}

// latest returns the last request of a kind so far.
func (s *stage) latest(k kind) record {
	records := s.seen(k)
	return records[len(records)-1]
}

// The member stops answering under many waiters, and then goes on.
func frozenCrowd(s *stage) {
	const waiters = 60
	s.block()
	d := s.run(fmt.Sprintf("crowd %d keys=%s queue=true lease=900", waiters, seat))
	s.await("a poll of each waiter on a stream", func() bool {
		streamed := slices.DeleteFunc(s.seen(poll), func(r record) bool { return !r.streamed || r.ended.IsZero() })
		return distinctIDs(streamed) == waiters
	})

	began := time.Now()
	before := s.connections.Load()
	s.onUpgrade(silence)
	s.always(anyKind, silence)
	linger(s.t.Context(), 2*pollTimeout)
	opened := s.connections.Load() - before
	if most := 4 + int64(2*time.Since(began)/dialPatience); opened > most { // a dial and a probe in each period
		s.t.Errorf("%d waiters have opened %d connections, want at most %d", waiters, opened, most)
	}

	s.heal()
	before = int64(len(s.seen(anyKind)))
	s.await("a poll of each waiter on a new stream", func() bool {
		return distinctIDs(slices.DeleteFunc(s.seen(anyKind)[before:], func(r record) bool { return !r.streamed })) == waiters
	})
	s.unblock()
	d.done("ok")
	if n := distinctIDs(s.seen(create)); n != waiters {
		s.t.Errorf("%d waiters have lost their places", n-waiters)
	}
	s.expectWarnings(d, 0)
}

// A balancer gives one dial to a frozen member, after the stream has ended.
func hungDial(s *stage) {
	d := s.openOnStream()
	var hangs atomic.Bool
	s.onUpgrade(func(x *exchange) {
		if hangs.CompareAndSwap(true, false) {
			silence(x)
		}
		acceptStream(x)
	})
	s.await("a call that passes the hung dial at once", func() bool {
		hangs.Store(true)
		s.next(read, cut)
		began := time.Now()
		d.do("get cart", "ok")
		took := time.Since(began)
		s.await("a call on a new stream", func() bool {
			d.do("renew", "ok")
			return s.latest(renew).streamed
		})
		return !hangs.Load() && took < upgradeTime
	})
	s.expectWarnings(d, 0)
}

// The stream says bye, and no other opens.
func oldStream(s *stage) {
	s.await("a call on the stream that has said bye", func() bool { // a stall can make the client close it as idle
		s.heal()
		d := s.openOnStream()
		s.onUpgrade(silence)
		s.next(renew, func(x *exchange) {
			if x.stream != nil {
				x.stream.sayBye()
			}
			pass(x)
		})
		d.do("renew", "ok")
		d.do("get cart", "ok")
		return s.latest(read).streamed && s.latest(read).connection == s.latest(renew).connection
	})
}

// A proxy answers every upgrade with 502, and serves single requests.
func failingUpgrades(s *stage) {
	s.onUpgrade(badGateway)
	d := s.open(s.url)
	quietRounds := 0
	s.await("a client that has stopped asking for a stream", func() bool {
		before := len(s.upgrades())
		useCart(d)
		linger(s.t.Context(), busyTime+shortestPause)
		quietRounds++
		if len(s.upgrades()) > before {
			quietRounds = 0
		}
		return quietRounds > int(stall/busyTime)
	})
	s.expectWarnings(d, 1)
}
