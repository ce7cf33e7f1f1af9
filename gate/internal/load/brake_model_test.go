package load

import (
	"container/heap"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// These tests run sales in virtual time, with the gates' meters and a real lock table in front of a modeled shop. The queue never
// empties. A buyer loads five pages over 30 to 300 s, and four in five then check out. A buyer gives up on a request after 30 s,
// which the shop still serves, retries after 2 to 10 s, and leaves after four failures in a row.
const (
	modelSale     = 30 * time.Minute
	modelPatience = 30 * time.Second
	modelBacklog  = time.Minute // the shop refuses a request that would wait longer
	modelPage     = 65 * time.Millisecond
	modelCheckout = 400 * time.Millisecond
	modelPages    = 5
	modelRetries  = 3
	modelSeeds    = 3
	modelOutage   = 3 * time.Second // of a failover
	loopingSerial = 1 << 40
)

type modelShop struct {
	workers int
	lock    bool // checkouts run one at a time, and keep their worker while they wait
}

var (
	poolShop = modelShop{workers: 4}
	lockShop = modelShop{workers: 32, lock: true}
)

// capacity returns the buyers per second that keep the bottleneck busy.
func (s modelShop) capacity() float64 {
	if s.lock {
		return 1 / (0.8 * modelCheckout.Seconds())
	}
	return float64(s.workers) / (modelPages*modelPage.Seconds() + 0.8*modelCheckout.Seconds())
}

type scenario struct {
	shop     modelShop
	rate     float64 // per second
	slow     time.Duration
	gates    int // with 0, buyers are admitted at the rate without a lock table
	failover bool
	looper   bool // one buyer gets five 500s a second
}

type saleResult struct{ orders, requests, failures float64 }

type modelEvent struct {
	at time.Duration
	do func()
}

type agenda []modelEvent

func (a agenda) Len() int           { return len(a) }
func (a agenda) Less(i, j int) bool { return a[i].at < a[j].at }
func (a agenda) Swap(i, j int)      { a[i], a[j] = a[j], a[i] }
func (a *agenda) Push(e any)        { *a = append(*a, e.(modelEvent)) }

func (a *agenda) Pop() any {
	last := (*a)[len(*a)-1]
	*a = (*a)[:len(*a)-1]
	return last
}

type modelBuyer struct {
	serial         uint64
	gap            time.Duration
	step, failures int
}

// modelRun is one sale.
type modelRun struct {
	scenario
	saleResult
	t      *testing.T
	random *rand.Rand
	now    time.Duration
	agenda agenda

	workerFree []time.Duration
	lockFree   time.Duration

	table    *locktable.Table
	epoch    uint64
	joined   int
	admitted uint64
	meters   []*meter
}

func (m *modelRun) after(d time.Duration, do func()) { heap.Push(&m.agenda, modelEvent{m.now + d, do}) }

func (m *modelRun) every(d time.Duration, do func()) {
	m.after(d, func() {
		do()
		m.every(d, do)
	})
}

func (m *modelRun) between(low, high float64) time.Duration {
	return time.Duration((low + (high-low)*m.random.Float64()) * float64(time.Second))
}

// serve returns how long the shop takes, and whether it accepts the request. Service times are log-normal.
func (m *modelRun) serve(checkout bool) (took time.Duration, accepted bool) {
	worker := slices.Index(m.workerFree, slices.Min(m.workerFree))
	begin := max(m.now, m.workerFree[worker])
	if begin-m.now > modelBacklog {
		return 0, false
	}
	work := modelPage
	if checkout {
		work = modelCheckout
	}
	work = time.Duration(float64(work) * math.Exp(0.5*m.random.NormFloat64()-0.125))
	end := begin + work
	if checkout && m.shop.lock {
		end = max(begin, m.lockFree) + work
		m.lockFree = end
	}
	m.workerFree[worker] = end
	return end - m.now, true
}

// measure passes a request through a random gate.
func (m *modelRun) measure(serial uint64, took time.Duration, how outcome) {
	gate := m.random.Uint64()
	if len(m.meters) == 0 {
		return
	}
	meter := m.meters[gate%uint64(len(m.meters))]
	request := meter.begin(serial, false)
	m.after(took, func() { meter.finish(request, how) })
}

func (m *modelRun) request(b *modelBuyer) {
	checkout := b.step == modelPages
	took, accepted := m.serve(checkout)
	how := responded
	switch {
	case !accepted:
		how = failed
	case took >= modelPatience:
		took, how = modelPatience, abandoned
	}
	m.measure(b.serial, took, how)
	m.requests++
	switch {
	case how != responded:
		m.failures++
		b.failures++
		if b.failures <= modelRetries {
			m.after(took+m.between(2, 10), func() { m.request(b) })
		}
	case checkout:
		m.after(took, func() { m.orders++ })
	default:
		b.step++
		b.failures = 0
		if b.step < modelPages || m.random.Float64() < 0.8 {
			m.after(took+m.between(0.8*b.gap.Seconds(), 1.2*b.gap.Seconds()), func() { m.request(b) })
		}
	}
}

func (m *modelRun) admit() {
	m.admitted++
	b := &modelBuyer{serial: m.admitted, gap: m.between(30, 300) / modelPages}
	m.after(m.between(0.2, 2), func() { m.request(b) })
}

func (m *modelRun) Granted(*locktable.GrantEvent) { m.admit() }
func (*modelRun) Ended(*locktable.EndEvent)       {}
func (*modelRun) Restored(locktable.Token)        {}

func (m *modelRun) commit() {
	for r := m.table.Propose(m.now); r != nil; r = m.table.Propose(m.now) {
		m.table.Commit(m.now, r)
	}
}

func (m *modelRun) lead() {
	m.epoch++
	m.table.Commit(m.now, m.table.Begin(m.now, locktable.Proposer{Stint: m.epoch}, locktable.StartTerms{}))
}

// refill keeps two seconds' worth of buyers waiting. They are on a waiting list, so that they need not poll.
func (m *modelRun) refill() {
	for m.table.Leading() && float64(m.joined)-float64(m.admitted) < 2*m.rate {
		m.joined++
		m.table.SubmitReservation(m.now, &locktable.ReservationRequest{
			Op: locktable.PutReservation, ID: strconv.Itoa(m.joined),
			Terms: locktable.Terms{Semaphore: "door", Queue: true, Lease: time.Second, Claim: time.Second, Idle: 2 * locktable.MaxAwayIdle},
			Done:  func(_ locktable.Reservation, err error) { gatetest.Must(m.t, err) },
		})
		m.commit()
	}
}

func tableLoad(l reservation.Load) locktable.Load {
	return locktable.Load{Responses: int64(l.Responses), Failures: int64(l.Failures), Seconds: l.Time.Seconds()}
}

func (m *modelRun) startGate() {
	meter := newMeter(m.slow, func() time.Time { return time.Unix(0, 0).Add(m.now) })
	m.meters = append(m.meters, meter)
	base := 0.0
	report := func() {
		r := meter.report()
		if !m.table.Leading() {
			return
		}
		v, err := m.table.ReportLoad(m.now, "door", &locktable.LoadReport{All: tableLoad(r.Load), Counted: tableLoad(*r.Counted), Slow: r.Slow, Base: base})
		gatetest.Must(m.t, err)
		base = v.Brake.Base
		m.commit()
	}
	m.after(m.between(0, 1), func() { m.every(ReportInterval, report) })
}

func (m *modelRun) openDoor() {
	m.table = locktable.New(locktable.Limits{MaxKeys: 1, MaxWaiters: 1, MaxTotalWaiters: 1, MaxRecords: 8, MaxEntries: 256}, 1, nil)
	m.table.SetWitness(m)
	m.lead()
	m.table.SubmitSemaphore(0, &locktable.SemaphoreRequest{
		Op: locktable.SetSemaphore, Name: "door", Capacity: new(locktable.MaxSemaphoreCapacity),
		Rate: &locktable.Rate{Grants: int(math.Round(60 * m.rate)), Per: time.Minute},
		Done: func(_ locktable.SemaphoreView, err error) { gatetest.Must(m.t, err) },
	})
	m.commit()
	m.refill()
	m.every(time.Second, m.refill)
	for range m.gates {
		m.startGate()
	}
	if m.failover {
		m.after(modelSale/2, func() { m.table.Lose(m.now) })
		m.after(modelSale/2+modelOutage, m.lead)
	}
}

// step runs the next event or deadline.
func (m *modelRun) step() {
	if m.table != nil {
		if at, ok := m.table.Deadline(); ok && at <= m.agenda[0].at {
			m.now = max(m.now, at)
			m.table.Tick(m.now)
			m.commit()
			return
		}
	}
	event := heap.Pop(&m.agenda).(modelEvent)
	m.now = event.at
	event.do()
}

// run returns the sums of modelSeeds sales, or one sale under -short.
func (s scenario) run(t *testing.T) (sum saleResult) {
	seeds := uint64(modelSeeds)
	if !slow.Enabled() {
		seeds = 1
	}
	for seed := range seeds {
		m := &modelRun{scenario: s, saleResult: sum, t: t, random: rand.New(rand.NewPCG(seed, 1)), workerFree: make([]time.Duration, s.shop.workers)}
		if s.gates == 0 {
			m.every(time.Duration(float64(time.Second)/s.rate), m.admit)
		} else {
			m.openDoor()
		}
		if s.looper {
			m.every(time.Second/5, func() { m.measure(loopingSerial, 0, failed) })
		}
		for m.now < modelSale {
			m.step()
		}
		sum = m.saleResult
	}
	return sum
}

// bestFixedRate returns the rate that brings the most orders, and those.
func bestFixedRate(t *testing.T, shop modelShop) (rate, orders float64) {
	for share := 0.96; share < 1.15; share += 0.02 {
		s := scenario{shop: shop, rate: share * shop.capacity()}
		if got := s.run(t).orders; got > orders {
			rate, orders = s.rate, got
		}
	}
	if share := rate / shop.capacity(); share < 0.97 || share > 1.13 {
		t.Fatalf("the best rate is %.2f times the capacity, at the edge of the search", share)
	}
	return rate, orders
}

// judge returns the orders as a share of best, and the share of requests that failed.
func (s scenario) judge(t *testing.T, name string, best float64) (orders, failures float64) {
	r := s.run(t)
	orders, failures = r.orders/best, r.failures/r.requests
	t.Logf("%s: %.3f of the orders, %.2f %% failed requests", name, orders, 100*failures)
	return orders, failures
}

func TestBrakeSavesASaleAtAPoolOfWorkers(t *testing.T) {
	t.Parallel()
	rate, best := bestFixedRate(t, poolShop)
	right := scenario{shop: poolShop, rate: rate, slow: time.Second, gates: 1}
	if orders, _ := right.judge(t, "right rate", best); orders < 0.9 {
		t.Error("the brake costs over a tenth of the orders at the right rate")
	}

	high := right
	high.rate = 3 * rate
	braked, failures := high.judge(t, "three times the rate", best)
	if braked < 0.85 || failures >= 0.02 {
		t.Error("want at least 0.85 of the orders, and under 2 % failed requests")
	}

	unbraked := high
	unbraked.slow = 0
	if orders, _ := unbraked.judge(t, "three times the rate without the brake", best); orders > 0.3 {
		t.Error("the shop is not overloaded without the brake, so this test shows nothing")
	}

	if !slow.Enabled() {
		return
	}
	for name, change := range map[string]func(*scenario){
		"eight gates":              func(s *scenario) { s.gates = 8 },
		"a failover":               func(s *scenario) { s.failover = true },
		"a buyer who loops on 500": func(s *scenario) { s.looper = true },
	} {
		s := high
		change(&s)
		if orders, _ := s.judge(t, name, best); orders <= braked-0.05 {
			t.Errorf("with %s, 0.05 of the orders or more are lost", name)
		}
	}
}

func TestBrakeSavesASaleAtADatabaseLock(t *testing.T) {
	t.Parallel()
	rate, best := bestFixedRate(t, lockShop)
	s := scenario{shop: lockShop, rate: 3 * rate, slow: time.Second, gates: 1}
	if orders, _ := s.judge(t, "three times the rate", best); orders < 0.6 {
		t.Error("want at least 0.6 of the orders")
	}
}

func TestABuyerWhoLoopsOnAnErrorSlowsNoSmallSale(t *testing.T) {
	t.Parallel()
	for _, gates := range []int{1, 8} {
		m := &modelRun{t: t, random: rand.New(rand.NewPCG(1, 1)), workerFree: make([]time.Duration, poolShop.workers)}
		m.scenario = scenario{shop: poolShop, rate: 1, slow: time.Second, gates: gates}
		m.openDoor()
		m.every(time.Second/5, func() { m.measure(loopingSerial, 0, failed) })
		for m.now < modelSale {
			m.step()
		}
		if want := uint64(modelSale / time.Second); m.admitted < want {
			t.Errorf("%d gates admitted %d, want %d", gates, m.admitted, want)
		}
	}
}
