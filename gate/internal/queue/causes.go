package queue

import (
	"maps"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
)

const (
	// causeMemory is how long a buyer who waits again is told why.
	causeMemory = 30 * time.Minute
	// maxCauses bounds the buyers for whom a gate remembers that. Any further one is told only once.
	maxCauses = 1 << 16
)

// causes remembers why buyers wait again. The request that replaces a place gets the cause, but may be one that nobody reads, and
// the new ticket has no field for it.
type causes struct {
	mu   sync.Mutex
	byID map[uint64]notedCause
}

type notedCause struct {
	cause reservation.Cause
	at    time.Time
}

// note takes each place that a buyer is told, with the buyer's new ticket. It ignores CauseUnknown, which a recovery can undo.
func (c *causes) note(now time.Time, v ticket.Visitor, p Place) {
	isReplaced := p.Ended != "" && p.Ended != CauseUnknown && p.State != StateLost
	if !isReplaced && p.State != StateAdmitted {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.byID, v.ID)
	if p.State != StateAdmitted && len(c.byID) < maxCauses {
		c.byID[v.ID] = notedCause{p.Ended, now}
	}
}

// recall returns why the previous place or visit of v has ended, or "".
func (c *causes) recall(v ticket.Visitor) reservation.Cause {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.byID[v.ID].cause
}

func (c *causes) sweep(now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.byID, func(_ uint64, noted notedCause) bool { return now.Sub(noted.at) > causeMemory })
}
