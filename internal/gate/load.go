package gate

import (
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	// reportInterval is how often a gate reports the shop's load.
	reportInterval = time.Second
	// windowReports is the number of reports that the leader sums up.
	windowReports = 10
	// failureWeight is how many times Config.Slow a request may take before it fails, and what a failure costs.
	failureWeight = 10
	// defaultPatience stands in for that time without Config.Slow.
	defaultPatience = 30 * time.Second
)

// loadMeter times the shop's responses to admitted buyers. It is safe for concurrent use.
//
// The brake ignores the visit that has cost the most time in the leader's window, so that one buyer cannot stop a small shop's
// sale. That visit's responses are withheld, and are counted after all if another visit overtakes it.
type loadMeter struct {
	slow     time.Duration
	patience time.Duration // the age at which a request has failed
	now      func() time.Time

	mu        sync.Mutex
	running   map[*timing]bool
	visits    map[uint64]*visitLoad // by ID; those with a cost in the window
	slot      int                   // index of the next report in the windows
	costliest uint64                // ID of a visit; 0 if there is none
	withheld  [windowReports]reservation.Load
}

type visitLoad struct {
	unreported reservation.Load
	cost       [windowReports]time.Duration
}

// timing is one request to the shop.
type timing struct {
	visit  uint64
	sentAt time.Time // zero while the buyer is sending the body
}

// outcome is how a request to the shop has ended.
type outcome int

const (
	responded outcome = iota
	failed
	abandoned // by the buyer
)

func newLoadMeter(slow time.Duration, now func() time.Time) *loadMeter {
	m := &loadMeter{slow: slow, patience: defaultPatience, now: now, running: map[*timing]bool{}, visits: map[uint64]*visitLoad{}}
	if slow > 0 {
		m.patience = failureWeight * slow
	}
	return m
}

// begin registers a request of the visit with that ID. Its time counts from now or, with a body, from the call of sent.
func (m *loadMeter) begin(visit uint64, hasBody bool) *timing {
	t := &timing{visit: visit}
	if !hasBody {
		t.sentAt = m.now()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running[t] = true
	return t
}

// sent notes the end of a request's body. Only the first call counts.
func (m *loadMeter) sent(t *timing) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if t.sentAt.IsZero() {
		t.sentAt = m.now()
	}
}

// finish counts a request, unless it has already been counted as overdue.
func (m *loadMeter) finish(t *timing, how outcome) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.running[t] {
		return
	}
	delete(m.running, t)
	took := t.age(m.now())
	// Buyers who give up on a slow shop must not make it look fast, so their wait counts as a response time.
	provesSlowness := m.slow > 0 && took > m.slow
	switch {
	case how == failed || took > m.patience:
		m.count(t.visit, reservation.Load{Responses: 1, Failures: 1})
	case how == responded || provesSlowness:
		m.count(t.visit, reservation.Load{Responses: 1, Time: took})
	}
}

func (t *timing) age(now time.Time) time.Duration {
	if t.sentAt.IsZero() {
		return 0
	}
	return max(now.Sub(t.sentAt), 0)
}

func (m *loadMeter) count(visit uint64, l reservation.Load) {
	v := m.visits[visit]
	if v == nil {
		v = &visitLoad{}
		m.visits[visit] = v
	}
	addLoad(&v.unreported, l)
	v.cost[m.slot] += l.Time + time.Duration(l.Failures)*m.patience
}

func addLoad(sum *reservation.Load, l reservation.Load) {
	sum.Responses += l.Responses
	sum.Failures += l.Failures
	sum.Time += l.Time
}

func (v *visitLoad) total() (cost time.Duration) {
	for _, part := range v.cost {
		cost += part
	}
	return cost
}

// report returns what has been counted since the previous call. It is called every reportInterval.
func (m *loadMeter) report() reservation.LoadReport {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failOverdue()
	r := reservation.LoadReport{Slow: m.slow, Counted: &reservation.Load{}}
	if costliest := m.findCostliest(); costliest != m.costliest {
		for _, l := range m.withheld {
			addLoad(r.Counted, l)
		}
		clear(m.withheld[:])
		m.costliest = costliest
	}
	next := (m.slot + 1) % windowReports
	for visit, v := range m.visits {
		addLoad(&r.Load, v.unreported)
		if visit == m.costliest {
			m.withheld[m.slot] = v.unreported
		} else {
			addLoad(r.Counted, v.unreported)
		}
		v.unreported = reservation.Load{}
		v.cost[next] = 0
		if v.total() == 0 {
			delete(m.visits, visit)
		}
	}
	m.slot = next
	m.withheld[next] = reservation.Load{}
	return r
}

// failOverdue counts the requests that have run out of time, so that a shop that hangs is noticed before it responds.
func (m *loadMeter) failOverdue() {
	now := m.now()
	for t := range m.running {
		if t.age(now) > m.patience {
			delete(m.running, t)
			m.count(t.visit, reservation.Load{Responses: 1, Failures: 1})
		}
	}
}

// findCostliest returns the ID of the visit with the highest cost, the lowest of equals, or 0 without visits.
func (m *loadMeter) findCostliest() (costliest uint64) {
	highest := time.Duration(-1)
	for visit, v := range m.visits {
		cost := v.total()
		winsTie := cost == highest && visit < costliest
		if cost > highest || winsTie {
			costliest = visit
			highest = cost
		}
	}
	return costliest
}
