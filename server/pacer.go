package server

import (
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/server/internal/admin"
)

// A walk over many keys holds the table for one short step at a time. All listings and watches share
// one budget for those steps, with two priorities. Status and metrics never wait for it: they share
// one walk, which overview repeats only after admin.QueueWalkRest. Package admin also reuses the
// result of a listing, so that an open dashboard needs only a small part of the budget.
const (
	// lookTime is how long a step holds the table, apart from finishing its last shard.
	lookTime = 200 * time.Microsecond
	// queuesPerLook take about lookTime.
	queuesPerLook = 512

	// A step adds lookCost times its duration to a debt that passing time pays off. In the long run,
	// listings therefore get a sixth of the table's time.
	lookCost = 6

	// A step waits while the debt exceeds its credit. Long scans thus leave enough for a sample, a
	// quick search or a million queues to run without a pause.
	scanCredit  = 2 * time.Second
	quickCredit = 8 * time.Second
	// longWalkKeys is after how many keys a walk counts as a long scan.
	longWalkKeys = admin.QuickKeys * 4 / 3

	// longestRest keeps a long scan advancing while quick walks use the whole budget.
	longestRest = 20 * time.Millisecond
)

// pacer is the budget of all listings. Its zero value has no debt.
type pacer struct {
	resting sync.Mutex // steps wait one after the other, so that more callers get no more time

	mu     sync.Mutex // held during a step
	paidAt time.Time  // when the debt is paid off
}

// look runs step with the table when the budget allows. It returns false if the server has stopped.
func (p *pacer) look(d *decider, credit time.Duration, step func()) bool {
	if p.debt() > credit {
		p.resting.Lock()
		defer p.resting.Unlock()
		<-time.After(min(p.debt()-credit, longestRest))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if now := time.Now(); p.paidAt.Before(now) {
		p.paidAt = now
	}
	return d.callAfterRequests(func() {
		began := d.now()
		step()
		p.paidAt = p.paidAt.Add(lookCost * (d.now() - began))
	})
}

func (p *pacer) debt() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	return time.Until(p.paidAt)
}

// callAfterRequests is call, but requests that are waiting get a round between two such calls.
func (d *decider) callAfterRequests(f func()) bool {
	if d.waiting() {
		return d.do(f)
	}
	return d.call(f)
}
