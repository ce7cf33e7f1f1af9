package server

import (
	"hash/maphash"
	"time"

	"github.com/ticketing-go/ticketing/internal/httpapi"
)

// A caller that gives up on a PUT deletes the reservation, and must then be able to rely on its being gone. The PUT can be in
// one of two places at that moment. If it has reached the leader, idOrder runs the DELETE after it. If it is still on its way,
// revisions recognizes it when it arrives. Likewise, an abandoned PATCH must not undo the next. Both types are used with the turn.
//
// To be recognized, a PUT or PATCH carries a reading of the leader's clock after which its caller was still connected. If a PATCH, a DELETE
// or an election is more recent than that, the member checks the caller again.

// reservationID is unique among the reservations that exist at one time.
type reservationID struct{ client, id string }

// idOrder keeps the creations, changes and deletions of each ID in their order of arrival. Consecutive creations run together,
// and so do deletions. The zero value is ready for use.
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
	if len(batches) == 0 || batches[len(batches)-1].op != op || op == httpapi.Change {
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

// revisionSlots is the size of revisions. A collision costs a request one more round trip to the leader.
const revisionSlots = 1 << 14

var revisionSeed = maphash.MakeSeed()

// revisions holds when a DELETE or PATCH last arrived for each hash of an ID.
type revisions [revisionSlots]time.Duration

func (r *revisions) slot(id reservationID) *time.Duration {
	return &r[maphash.Comparable(revisionSeed, id)%revisionSlots]
}

func (r *revisions) record(id reservationID, now time.Duration) { *r.slot(id) = now }

// latest returns a time after which no DELETE or PATCH for id has arrived.
func (r *revisions) latest(id reservationID) time.Duration { return *r.slot(id) }
