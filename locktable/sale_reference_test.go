package locktable_test

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/locktable"
)

// saleReference states the rules of reservations and one semaphore as plainly as possible: one list, no log, nothing in flight.
// Time moves in whole seconds.
type saleReference struct {
	now   time.Duration
	carts []*refCart // in queue order

	exists, shuffle, limited bool // limited: to one grant per second
	capacity                 int
	mode                     locktable.SemaphoreState
	openAt, nextGrant        time.Duration
}

type refCart struct {
	id string
	locktable.Terms
	lot                      uint64
	state                    locktable.ReservationState
	polled, advised, expires time.Duration
}

func (m *saleReference) find(id string) *refCart {
	if i := slices.IndexFunc(m.carts, func(c *refCart) bool { return c.id == id }); i >= 0 {
		return m.carts[i]
	}
	return nil
}

// rivals counts the holders of what c wants, and the waiters for it that are ahead of c.
func (m *saleReference) rivals(c *refCart) (holders, ahead int) {
	passed := false
	for _, o := range m.carts {
		shared := slices.ContainsFunc(keysOf(o.Keys), func(k string) bool { return slices.Contains(keysOf(c.Keys), k) })
		passed = passed || o == c
		switch {
		case !shared && (c.Semaphore == "" || o.Semaphore == ""):
		case o.state != locktable.ReservationWaiting:
			holders++
		case !passed:
			ahead++
		}
	}
	return holders, ahead
}

// take reports whether c can be granted, and if so charges the rate.
func (m *saleReference) take(c *refCart) bool {
	holders, ahead := m.rivals(c)
	if c.Semaphore == "" {
		return holders+ahead == 0
	}
	open := m.mode == locktable.SemaphoreOpen && m.now >= m.openAt
	tooSoon := m.limited && m.now < m.nextGrant
	if ahead > 0 || holders >= m.capacity || !open || tooSoon {
		return false
	}
	m.nextGrant = m.now + time.Second
	return true
}

func (m *saleReference) settle() {
	m.carts = slices.DeleteFunc(m.carts, func(c *refCart) bool {
		if c.state == locktable.ReservationWaiting {
			return m.now >= c.polled+c.Idle
		}
		return m.now > c.expires
	})
	for _, c := range m.carts {
		if c.state == locktable.ReservationWaiting && m.take(c) {
			c.state, c.expires = locktable.ReservationOffered, max(m.now, c.advised)+c.Claim
		}
	}
}

func (m *saleReference) create(q *locktable.ReservationRequest) error {
	c := &refCart{id: q.ID, Terms: q.Terms, lot: math.MaxUint64, state: locktable.ReservationWaiting}
	switch {
	case c.Semaphore != "" && !m.exists:
		return locktable.ErrNoSemaphore
	case c.Semaphore != "" && m.mode == locktable.SemaphoreClosed:
		return locktable.ErrClosed
	case len(m.carts) >= saleLimits.MaxReservations:
		return locktable.ErrBusy
	case m.take(c):
		c.state, c.expires = locktable.ReservationHeld, m.now+c.Lease
	case !c.Queue:
		return locktable.ErrUnavailable
	case c.Semaphore != "" && m.shuffle && m.now < m.openAt:
		c.lot = q.Lot
	}
	m.carts = append(m.carts, c)
	slices.SortStableFunc(m.carts, func(a, b *refCart) int { return cmp.Compare(a.lot, b.lot) })
	return nil
}

// request applies q. The table is free to choose its advice, so that is an input.
func (m *saleReference) request(q *locktable.ReservationRequest, advice time.Duration) error {
	if q.Op == locktable.PutReservation && m.find(q.ID) == nil {
		if err := m.create(q); err != nil {
			return err
		}
	}
	switch c := m.find(q.ID); {
	case q.Op == locktable.DeleteReservation:
		m.carts = slices.DeleteFunc(m.carts, func(o *refCart) bool { return o == c })
	case c == nil:
		return locktable.ErrNoReservation
	case q.Op == locktable.PutReservation && !reflect.DeepEqual(c.Terms, q.Terms):
		return locktable.ErrConflict
	case c.state == locktable.ReservationWaiting:
		if q.Op <= locktable.WaitReservation {
			c.polled, c.advised = m.now, max(c.advised, m.now+advice)
		}
		if c.Semaphore != "" && m.mode == locktable.SemaphoreClosed {
			return locktable.ErrClosed
		}
		if q.Op == locktable.RenewReservation {
			return locktable.ErrNotHeld
		}
	case c.state == locktable.ReservationOffered && q.Op != locktable.GetReservation:
		c.state, c.expires = locktable.ReservationHeld, m.now+cmp.Or(q.Lease, c.Lease)
	case q.Op == locktable.RenewReservation:
		c.expires = max(c.expires, m.now+cmp.Or(q.Lease, c.Lease))
	}
	return nil
}

func (m *saleReference) control(q *locktable.SemaphoreRequest) error {
	next := *m
	next.exists = true
	if q.Capacity != nil {
		next.capacity = *q.Capacity
	}
	if q.Rate != nil {
		next.limited = q.Rate.Grants > 0
	}
	if q.OpenAt != nil {
		next.openAt, next.shuffle = time.Duration(q.OpenAt.UnixNano()), *q.Shuffle
	}
	inside, waiting := m.rivals(&refCart{Terms: locktable.Terms{Semaphore: q.Name}})
	reshuffles := next.shuffle && m.openAt <= m.now && next.openAt > m.now
	switch {
	case !m.exists && q.Op != locktable.SetSemaphore:
		return locktable.ErrNoSemaphore
	case waiting > 0 && (next.shuffle != m.shuffle || reshuffles), q.Op == locktable.DeleteSemaphore && inside+waiting > 0:
		return locktable.ErrRejected
	case !m.exists && q.Capacity == nil, next.shuffle && !m.shuffle && next.openAt <= m.now:
		return locktable.ErrInvalid
	case q.Op == locktable.DeleteSemaphore:
		next = saleReference{now: m.now, carts: m.carts}
	case q.Op == locktable.PauseSemaphore:
		next.mode = locktable.SemaphorePaused
	case q.Op == locktable.CloseSemaphore:
		next.mode = locktable.SemaphoreClosed
	case q.Op == locktable.ResumeSemaphore:
		next.mode = locktable.SemaphoreOpen
	}
	*m = next
	return nil
}

var saleLimits = locktable.Limits{MaxKeys: 100, MaxWaiters: 100, MaxTotalWaiters: 100, MaxRecords: 4, MaxEntries: 2, MaxReservations: 10}

const (
	randomIdle  = 8 * time.Second
	randomClaim = 2 * time.Second
)

// randomSaleLine returns a request in the words of TestSaleDialogues.
func randomSaleLine(random *rand.Rand, wall time.Duration) string {
	pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
	if random.IntN(8) == 0 {
		return "op " + pick("pauses door", "closes door", "resumes door", "resumes door", "resumes door", "resumes door", "removes door",
			"sets door capacity="+pick("0", "1", "2"), "sets door capacity=3", "sets door capacity=2 rate="+pick("0", "0", "1"),
			fmt.Sprintf("sets door open-at=%v shuffle=%s", wall+time.Duration(random.IntN(4))*time.Second, pick("on", "off")))
	}
	put := fmt.Sprintf("puts %s %s lease=%s idle=%v claim=%v lot=%d", pick("sem=door", pick("a", "b", "a b", "b c")),
		pick("queue", "queue", "queue", ""), pick("1s", "4s"), randomIdle, randomClaim, 1+random.IntN(5))
	return fmt.Sprintf("r%d %s", random.IntN(14), pick(put, put, put, "waits", "waits", "gets", "deletes", "renews "+pick("", "lease=2s")))
}

func TestSalesMatchTheReference(t *testing.T) {
	first, limits := seedOf(t), saleLimits
	limits.MaxEntries = 256 // a backlog of records would delay the sweep
	for seed := first; seed < first+uint64(*histories+2)/3; seed++ {
		random, table, m := rand.New(rand.NewPCG(seed, 0)), newSaleTable(limits), &saleReference{}
		table.SetVersion(locktable.FormatReservations)
		var script []string
		for step := range 300 {
			var got, want error
			line := randomSaleLine(random, m.now)
			switch words := strings.Fields(line); {
			case step == 0 || random.IntN(8) == 0:
				line, m.now = "clock jumps +1s", m.now+time.Second
				table.advance(time.Second)
			case words[0] == "op":
				got, want = table.control(line), m.control(parseSemaphore(words))
			default:
				v, err := table.request(parseReservation(words))
				got, want = err, m.request(parseReservation(words), v.PollAfter)
			}
			m.settle()
			script = append(script, line)
			if err := errors.Join(table.Check(), m.compare(table)); err != nil || !errors.Is(got, want) {
				t.Fatalf("seed %d:\n%s\ngot %v, want %v; state: %v", seed, strings.Join(script, "\n"), got, want, err)
			}
		}
	}
}

func (m *saleReference) compare(table *saleTable) error {
	stored := table.Reservations()
	for _, r := range stored {
		if c := m.find(r.ID); c == nil || c.state != r.State {
			return fmt.Errorf("got %+v, want %+v", r, c)
		}
	}
	if len(stored) != len(m.carts) {
		return fmt.Errorf("got %d reservations, want %d", len(stored), len(m.carts))
	}
	return nil
}
