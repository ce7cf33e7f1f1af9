package locktable_test

import (
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/locktable"
)

// saleOracle applies each record at the instant it commits, and checks the guarantees against what callers sent and were told.
type saleOracle struct {
	now     time.Duration
	seen    map[string]int
	replica real
	states  []saleState // by log index

	leader     locktable.Proposer
	lastSerial uint64
	door       locktable.SemaphoreView
	nextPermit time.Duration
	changes    uint64
	permits    map[locktable.Token]bool
	promises   map[uint64]*salePromise         // by serial
	deletes    []*locktable.ReservationRequest // that may still take effect
}

type saleState struct {
	byID   map[string]locktable.StoredReservation
	closed bool
}

// salePromise holds the times before which a reservation must not end by itself.
type salePromise struct {
	granted              bool
	waiting, offer, held time.Duration
}

func newSaleOracle(seen map[string]int) *saleOracle {
	o := &saleOracle{seen: seen, states: []saleState{{}}, permits: map[locktable.Token]bool{}, promises: map[uint64]*salePromise{}}
	o.replica.Table = locktable.New(saleLimits, 1, nil)
	o.replica.SetWitness(o)
	return o
}

func (o *saleOracle) latest() saleState { return o.states[len(o.states)-1] }

func (o *saleOracle) promise(serial uint64) *salePromise {
	if o.promises[serial] == nil {
		o.promises[serial] = &salePromise{waiting: o.now + randomIdle}
	}
	return o.promises[serial]
}

func (o *saleOracle) committed(p *proposal) {
	if p != nil {
		o.replica.Commit(o.now, *p)
		if p.seq == 0 {
			o.leader = p.by
		}
	}
	before, all := o.latest(), o.replica.Reservations()
	after := saleState{byID: map[string]locktable.StoredReservation{}, closed: o.door.State == locktable.SemaphoreClosed}
	must(len(all) <= saleLimits.MaxReservations, "%d reservations exceed the budget", len(all))
	for _, r := range all {
		after.byID[r.ID] = r
		if before.byID[r.ID].Serial != r.Serial {
			must(r.Serial > o.lastSerial, "serial %d follows %d", r.Serial, o.lastSerial)
			o.lastSerial = r.Serial
			o.promise(r.Serial)
		}
		if r.Token == 0 || r.Token == before.byID[r.ID].Token {
			continue
		}
		o.seen["offer"] += int(locktable.ReservationHeld - r.State)
		for _, rival := range all {
			shared := slices.ContainsFunc(r.Queues, func(q string) bool { return slices.Contains(rival.Queues, q) })
			must(!shared || rival.Token != 0 || rival.Rank >= r.Rank, "%+v overtook %+v", r, rival)
		}
	}
	for id, r := range before.byID {
		if after.byID[id].Serial != r.Serial {
			o.gone(r)
		}
	}
	o.states = append(o.states, after)
}

func refersTo(q *locktable.ReservationRequest, r locktable.StoredReservation) bool {
	return q.ID == r.ID && (q.Serial == 0 || q.Serial == r.Serial)
}

func (o *saleOracle) gone(r locktable.StoredReservation) {
	if slices.ContainsFunc(o.deletes, func(q *locktable.ReservationRequest) bool { return refersTo(q, r) }) {
		return
	}
	p := o.promise(r.Serial)
	until := []time.Duration{p.waiting, p.offer, p.held}[r.State-1]
	must(o.now >= until, "%+v ended, but was promised until %v", r, until)
	o.seen[[]string{"idle", "missed offer", "expiry"}[r.State-1]]++
}

func (o *saleOracle) Granted(g *locktable.GrantEvent) {
	permit := strings.HasPrefix(string(g.Keys.First()), "door#")
	if g.Serial == 0 {
		must(!permit || o.door.Name == "", "a permit was acquired directly")
		return
	}
	proposed := time.Duration(g.Micros)*time.Microsecond - time.Duration(o.leader.Incarnation[0])*time.Second
	p := o.promise(g.Serial)
	must(!p.granted, "serial %d was granted twice", g.Serial)
	p.granted, p.offer = true, max(p.offer, proposed+randomClaim)
	if permit {
		must(o.door.State == locktable.SemaphoreOpen && len(o.permits) < o.door.Capacity, "a grant with %d inside %+v", len(o.permits), o.door)
		must(o.door.Rate.Grants == 0 || proposed >= o.nextPermit, "a grant at %v, but the rate allows none before %v", proposed, o.nextPermit)
		o.permits[g.Token], o.nextPermit = true, proposed+time.Second
	}
}

func (o *saleOracle) Ended(e *locktable.EndEvent) { delete(o.permits, e.Token) }

func (*saleOracle) Restored(locktable.Token) {}

func (o *saleOracle) SemaphoreChanged(e *locktable.SemaphoreEvent) {
	must(e.Seq == o.changes+1, "change %d follows %d", e.Seq, o.changes)
	must(e.Op != locktable.OpenSemaphore || int64(e.Micros) >= e.Semaphore.OpenAt.UnixMicro(), "an early opening: %+v", e)
	o.changes, o.door = e.Seq, e.Semaphore
	if e.Op == locktable.DeleteSemaphore {
		o.door, o.nextPermit = locktable.SemaphoreView{}, 0
	}
}

// lockReplied checks the grant of a connected client, whose ID is the last serial that had committed when it asked.
func (o *saleOracle) lockReplied(table *locktable.Table, reply *locktable.Reply) {
	if reply.Kind != locktable.Granted {
		return
	}
	o.seen["lock"]++
	for _, r := range table.Reservations() {
		must(r.Serial > reply.ID || !slices.Contains(r.Queues, string(reply.Key)), "a connected client overtook %+v", r)
	}
}

// sent notes a request, and returns the function that judges its response.
func (o *saleOracle) sent(q *locktable.ReservationRequest) func(locktable.Proposer, locktable.Reservation, error) {
	from, sentAt := len(o.states), o.now
	if q.Op == locktable.DeleteReservation {
		o.deletes = append(o.deletes, q)
	}
	return func(by locktable.Proposer, v locktable.Reservation, err error) {
		wasTrue := func(fact func(saleState) bool) {
			must(slices.ContainsFunc(o.states[from:], fact), "op %d on %s: no commit since supports %+v, %v", q.Op, q.ID, v, err)
		}
		if !errors.Is(err, locktable.ErrOutcomeUnknown) {
			o.deletes = slices.DeleteFunc(o.deletes, func(d *locktable.ReservationRequest) bool { return d == q })
		}
		switch {
		case errors.Is(err, locktable.ErrNoReservation), err == nil && q.Op == locktable.DeleteReservation:
			wasTrue(func(s saleState) bool { return !refersTo(q, s.byID[q.ID]) })
		case errors.Is(err, locktable.ErrClosed):
			o.seen["closed"]++
			wasTrue(func(s saleState) bool { return s.closed })
		case v.State == locktable.ReservationHeld:
			o.seen["held"]++
			wasTrue(func(s saleState) bool {
				r := s.byID[q.ID]
				return refersTo(q, r) && r.Token == v.Token && r.State == v.State
			})
			o.promise(v.Serial).held = max(o.promise(v.Serial).held, sentAt+v.ExpiresIn)
		case v.State == locktable.ReservationWaiting && q.Op != locktable.GetReservation && by == o.leader:
			must(v.PollAfter > 0 && v.PollAfter <= randomIdle/2, "advice of %v", v.PollAfter)
			p := o.promise(v.Serial)
			p.waiting, p.offer = sentAt+randomIdle, sentAt+v.PollAfter+randomClaim
		}
	}
}
