package server

import (
	"hash/maphash"
	"time"

	"github.com/ticketing-go/ticketing/internal/httpapi"
)

// A caller that gives up on a PUT deletes the reservation, and must then be able to rely on its being gone. The PUT can be in
// one of two places at that moment. If it has reached the leader, idOrder runs the DELETE after it. If it is still on its way,
// deletions recognizes it when it arrives. Both are used with the turn.

// reservationID is unique among the reservations that exist at one time.
type reservationID struct{ client, id string }

// idOrder keeps the creations and deletions of each ID in their order of arrival. Consecutive requests of the same kind run
// together. The zero value is ready for use.
type idOrder struct {
	batches map[reservationID][]idBatch // the first is running
}

type idBatch struct {
	op         httpapi.Op
	unfinished int
	starts     []func() // of a batch that is not running yet
}

// enter reports whether a request may start now. If not, a later call of leave returns start.
func (o *idOrder) enter(id reservationID, op httpapi.Op, start func()) bool {
	if o.batches == nil {
		o.batches = map[reservationID][]idBatch{}
	}
	batches := o.batches[id]
	if len(batches) == 0 || batches[len(batches)-1].op != op {
		batches = append(batches, idBatch{op: op})
		o.batches[id] = batches
	}
	last := &batches[len(batches)-1]
	last.unfinished++
	if len(batches) == 1 {
		return true
	}
	last.starts = append(last.starts, start)
	return false
}

// leave ends a running request, and returns the requests that may start now.
func (o *idOrder) leave(id reservationID) []func() {
	batches := o.batches[id]
	batches[0].unfinished--
	switch {
	case batches[0].unfinished > 0:
		return nil
	case len(batches) == 1:
		delete(o.batches, id)
		return nil
	}
	o.batches[id] = batches[1:]
	return batches[1].starts
}

// deletionSlots is the size of deletions. A collision costs a creation one more round trip to the leader.
const deletionSlots = 1 << 14

var deletionSeed = maphash.MakeSeed()

// deletions holds when a DELETE last arrived for each hash of an ID.
type deletions [deletionSlots]time.Duration

func (d *deletions) slot(id reservationID) *time.Duration {
	return &d[maphash.Comparable(deletionSeed, id)%deletionSlots]
}

func (d *deletions) record(id reservationID, now time.Duration) { *d.slot(id) = now }

// latest returns a time after which no DELETE for id has arrived.
func (d *deletions) latest(id reservationID) time.Duration { return *d.slot(id) }
