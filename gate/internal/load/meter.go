package load

import (
	"cmp"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/loadterms"
)

const (
	// ReportInterval is how often a gate reports the shop's load.
	ReportInterval = loadterms.Interval
	// windowReports is the number of reports that the leader sums up.
	windowReports = int(loadterms.Window / ReportInterval)
	// defaultPatience is how long a request may take before it fails, without Options.Slow.
	defaultPatience = 30 * time.Second
)

// meter times the shop's responses to admitted buyers. It is safe for concurrent use.
//
// One buyer must not stop a small shop's sale. So the brake ignores the visit that has cost the most time in the leader's window,
// and the one with the most failures. Their responses are withheld, and are counted after all if other visits overtake them.
type meter struct {
	slow     time.Duration
	patience time.Duration // the age at which a request has failed
	now      func() time.Time

	mu      sync.Mutex
	running map[*timing]bool
	visits  map[uint64]*visitLoad // by ID; those with a response in the window
	slot    int                   // index of the next report in the windows
	all     reservation.Load      // since the previous report
}

// visitLoad is what one visit means to the brake. Its times include those of slow failures.
type visitLoad struct {
	window   [windowReports]reservation.Load
	withheld int // how many of the latest reports have left it out
}

// outcome is how a request to the shop has ended.
type outcome int

const (
	responded outcome = iota
	failed
	abandoned // by the buyer
)

func newMeter(slow time.Duration, now func() time.Time) *meter {
	return &meter{
		slow: slow, patience: cmp.Or(loadterms.FailureWeight*slow, defaultPatience), now: now,
		running: map[*timing]bool{}, visits: map[uint64]*visitLoad{},
	}
}

// begin registers a request of the visit with that ID. Its time counts from now or, with a body, from the call of sent.
func (m *meter) begin(visit uint64, hasBody bool) *timing {
	t := &timing{meter: m, visit: visit, uploading: hasBody}
	if !hasBody {
		t.since = m.now()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.running[t] = true
	return t
}

// finish counts a request, unless it has already been counted as overdue.
func (m *meter) finish(t *timing, how outcome) {
	took := t.age(m.now())
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.running[t] {
		m.count(t, took, how)
	}
}

// count needs mu.
func (m *meter) count(t *timing, took time.Duration, how outcome) {
	delete(m.running, t)
	isSlow := m.slow > 0 && took > m.slow
	l := reservation.Load{Responses: 1, Time: took}
	switch {
	case how == failed || took > m.patience:
		l = reservation.Load{Responses: 1, Failures: 1}
	case how == abandoned && !isSlow: // a longer wait counts, or buyers who give up would make a slow shop look fast
		return
	}
	addLoad(&m.all, l)

	if isSlow { // the brake tolerates only fast failures
		l.Time = min(took, m.patience)
	}
	v := m.visits[t.visit]
	if v == nil {
		v = &visitLoad{}
		m.visits[t.visit] = v
	}
	addLoad(&v.window[m.slot], l)
}

func addLoad(sum *reservation.Load, l reservation.Load) {
	sum.Responses += l.Responses
	sum.Failures += l.Failures
	sum.Time += l.Time
}

func (v *visitLoad) total() (sum reservation.Load) {
	for _, l := range v.window {
		addLoad(&sum, l)
	}
	return sum
}

// report returns what has been counted since the previous call. It is called every ReportInterval.
func (m *meter) report() reservation.LoadReport {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.failOverdue()
	r := reservation.LoadReport{Load: m.all, Slow: m.slow, Counted: &reservation.Load{}}
	m.all = reservation.Load{}
	costliest, mostFailing := m.findOutliers()
	next := (m.slot + 1) % windowReports
	for id, v := range m.visits {
		if v == costliest || v == mostFailing {
			v.withheld = min(v.withheld+1, windowReports-1)
		} else {
			for age := range v.withheld + 1 {
				addLoad(r.Counted, v.window[(m.slot+windowReports-age)%windowReports])
			}
			v.withheld = 0
		}
		v.window[next] = reservation.Load{}
		if v.total().Responses == 0 {
			delete(m.visits, id)
		}
	}
	m.slot = next
	return r
}

// failOverdue counts the requests that have run out of time, so that a shop that hangs is noticed before it responds.
func (m *meter) failOverdue() {
	now := m.now()
	for t := range m.running {
		if age := t.age(now); age > m.patience {
			m.count(t, age, failed)
		}
	}
}

// standing ranks a visit among the others.
type standing struct {
	visit    *visitLoad
	id       uint64
	cost     time.Duration
	failures int
}

func (s standing) costsMore(other standing) bool {
	return other.visit == nil || cmp.Or(cmp.Compare(s.cost, other.cost), cmp.Compare(other.id, s.id)) > 0
}

func (s standing) failsMore(other standing) bool {
	winsTie := s.failures > 0 && s.failures == other.failures && s.costsMore(other)
	return s.failures > other.failures || winsTie
}

// findOutliers returns the visit with the highest cost and the one with the most failures, which may be the same or nil.
func (m *meter) findOutliers() (costliest, mostFailing *visitLoad) {
	var byCost, byFailures standing
	for id, v := range m.visits {
		total := v.total()
		s := standing{visit: v, id: id, cost: total.Time + time.Duration(total.Failures)*m.patience, failures: total.Failures}
		if s.costsMore(byCost) {
			byCost = s
		}
		if s.failsMore(byFailures) {
			byFailures = s
		}
	}
	return byCost.visit, byFailures.visit
}
