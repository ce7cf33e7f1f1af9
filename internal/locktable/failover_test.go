package locktable_test

import (
	minheap "container/heap"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// The sale of these tests settles for 6 minutes. Its admissions are counted in the 5 minutes after that.
const (
	saleStart    = time.Second
	firstChange  = saleStart + 6*time.Minute
	countedFor   = 5 * time.Minute
	demandLasts  = 800 * time.Second // at the ideal pace
	networkDelay = 20 * time.Millisecond
)

// saleDoor is a semaphore, and the mean time that a buyer stays inside.
type saleDoor struct {
	name           string
	capacity, rate int // the rate is per second
	visit          time.Duration
}

func (d saleDoor) perSecond() float64 {
	if d.rate > 0 {
		return float64(d.rate)
	}
	return float64(d.capacity) / d.visit.Seconds()
}

// plannedBuyer has drawn all its habits in advance, so that it acts alike in sales with and without a change of leader.
type plannedBuyer struct {
	id               string
	kind             buyerKind
	from, visit, nap time.Duration // it is attentive until from

	op locktable.ReservationOp // its next request
	at time.Duration
}

// agenda is a heap of buyers by their next request.
type agenda []*plannedBuyer

func (a agenda) Len() int           { return len(a) }
func (a agenda) Less(i, j int) bool { return a[i].at < a[j].at }
func (a agenda) Swap(i, j int)      { a[i], a[j] = a[j], a[i] }
func (a *agenda) Push(b any)        { *a = append(*a, b.(*plannedBuyer)) }

func (a *agenda) Pop() any {
	last := (*a)[len(*a)-1]
	*a = (*a)[:len(*a)-1]
	return last
}

// plannedSale is a crowd in front of a door, in virtual time.
type plannedSale struct {
	*saleTable
	agenda                  agenda
	admitted, lost, entries int
}

// runSale changes the leader at the given times. shares are by buyerKind.
func runSale(door saleDoor, shares [5]float64, seed uint64, changes ...time.Duration) *plannedSale {
	s := &plannedSale{saleTable: newSaleTable(roomy)}
	s.recorded = func(r *locktable.Record) { s.entries += len(r.Entries) }
	s.advance(saleStart)
	s.play(fmt.Sprintf("op sets door capacity=%d rate=%d", door.capacity, door.rate))
	random := rand.New(rand.NewPCG(seed, 1))
	for i := range int(door.perSecond() * demandLasts.Seconds() / (1 - shares[leaves] - shares[pollsRarely])) {
		b := &plannedBuyer{id: fmt.Sprint("b", i), op: locktable.PutReservation, at: s.now + time.Duration(i)*200*time.Microsecond}
		b.kind = drawKind(shares, random.Float64())
		idealWait := float64(i) * (1 - shares[leaves]) / door.perSecond()
		b.from = time.Duration(random.Float64() * idealWait * float64(time.Second))
		b.visit = time.Duration((0.5 + random.Float64()) * float64(door.visit))
		b.nap = time.Minute + time.Duration(random.IntN(180))*time.Second
		minheap.Push(&s.agenda, b)
	}
	for _, at := range changes {
		s.runUntil(at)
		s.lead()
	}
	s.runUntil(firstChange + countedFor)
	return s
}

func drawKind(shares [5]float64, dice float64) buyerKind {
	for _, kind := range []buyerKind{leaves, hidesTab, sleeps, attentive} {
		if dice < shares[kind] {
			return kind
		}
		dice -= shares[kind]
	}
	return pollsRarely
}

func (s *plannedSale) runUntil(end time.Duration) {
	for len(s.agenda) > 0 && s.agenda[0].at < end {
		b := minheap.Pop(&s.agenda).(*plannedBuyer)
		s.run(b.at - s.now)
		if s.act(b) {
			minheap.Push(&s.agenda, b)
		}
	}
	s.run(end - s.now)
}

// act sends the request of b, and reports whether another follows.
func (s *plannedSale) act(b *plannedBuyer) bool {
	kind := attentive
	if s.now >= b.from {
		kind = b.kind
	}
	if kind == leaves && b.op == locktable.WaitReservation {
		return false
	}
	terms := locktable.Terms{Semaphore: "door", Queue: true, Lease: 15 * time.Minute, Idle: 5 * time.Minute, Claim: 30 * time.Second}
	v, err := s.request(&locktable.ReservationRequest{Op: b.op, ID: b.id, Terms: terms})
	switch {
	case err != nil:
		s.lost++
		return false
	case b.op == locktable.DeleteReservation:
		return false
	case v.State == locktable.ReservationHeld:
		if s.now >= firstChange {
			s.admitted++
		}
		b.op, b.at = locktable.DeleteReservation, s.now+b.visit
		return true
	}
	gap := v.PollAfter + networkDelay
	switch kind {
	case hidesTab:
		gap = time.Minute
	case pollsRarely:
		gap = 2 * time.Minute
	case sleeps:
		gap, b.kind = b.nap, attentive
	}
	b.op, b.at = locktable.WaitReservation, s.now+gap
	return true
}

// secondsLost returns how much longer s would need to admit as many as calm did.
func (s *plannedSale) secondsLost(calm *plannedSale) float64 {
	return countedFor.Seconds() * float64(calm.admitted-s.admitted) / float64(calm.admitted)
}

var saleSeeds = flag.Uint64("sales", 1, "crowds of each kind in TestLeaderChangeCostsSeconds")

func TestLeaderChangeCostsSeconds(t *testing.T) {
	const mostLost, apart = 15, 20 * time.Second
	doors := []saleDoor{{"1 per second", 5000, 1, time.Minute}, {"60 inside", 60, 0, time.Minute}, {"10 inside", 10, 0, 10 * time.Second}}
	crowds := []struct {
		name   string
		shares [5]float64
	}{
		{"mixed", [5]float64{attentive: 0.3, leaves: 0.4, hidesTab: 0.2, sleeps: 0.1}},
		{"70% leave", [5]float64{attentive: 0.3, leaves: 0.7}},
		{"20% poll rarely", [5]float64{attentive: 0.8, pollsRarely: 0.2}},
	}
	if !slow.Enabled() {
		doors, crowds = doors[:1], crowds[:1]
	}
	for _, door := range doors {
		for _, crowd := range crowds {
			t.Run(door.name+", "+crowd.name, func(t *testing.T) {
				for seed := uint64(1); seed <= *saleSeeds; seed++ {
					calm := runSale(door, crowd.shares, seed)
					one := runSale(door, crowd.shares, seed, firstChange)
					three := runSale(door, crowd.shares, seed, firstChange, firstChange+apart, firstChange+2*apart)
					t.Logf("seed %d: %d admitted with %d entries; one change loses %.0f s, and three %.0f s",
						seed, calm.admitted, calm.entries, one.secondsLost(calm), three.secondsLost(calm))
					if one.secondsLost(calm) > mostLost || three.secondsLost(calm) > 3*mostLost {
						t.Errorf("seed %d: want at most %d s for each change", seed, mostLost)
					}
					if lost := calm.lost + one.lost + three.lost; lost > 0 {
						t.Errorf("seed %d: %d buyers lost their place", seed, lost)
					}
				}
			})
		}
	}
}

// BenchmarkAbsentCrowd measures what it costs a leader to set a whole crowd away, and then to drop it.
func BenchmarkAbsentCrowd(b *testing.B) {
	limits := roomy
	limits.MaxReservations = *crowdSize
	for b.Loop() {
		s := newSaleTable(limits)
		var entries, bytes int
		var encoded []byte
		s.recorded = func(r *locktable.Record) {
			encoded = locktable.AppendRecord(encoded[:0], r)
			entries += len(r.Entries)
			bytes += len(encoded)
		}
		report := func(phase string) {
			b.ReportMetric(float64(entries), phase+"-entries")
			b.ReportMetric(float64(bytes)/1e6, phase+"-MB")
			entries, bytes = 0, 0
		}
		sweep := func(phase string, left func(locktable.ReservationCounts) int) {
			var steps []time.Duration
			for left(s.ReservationCounts()) > 0 {
				due, _ := s.Deadline()
				began, before := time.Now(), entries
				s.advance(max(due-s.now, 0))
				if entries > before {
					steps = append(steps, time.Since(began))
				}
			}
			slices.Sort(steps)
			b.ReportMetric(float64(len(steps)), phase+"-steps")
			b.ReportMetric(float64(steps[len(steps)/2].Microseconds()), phase+"-median-step-µs")
			b.ReportMetric(float64(steps[len(steps)-1].Microseconds()), phase+"-longest-step-µs")
			report(phase)
		}
		s.advance(saleStart)
		s.play("op sets door capacity=500", "op pauses door")
		s.crowd(0, *crowdSize)
		report("join")
		sweep("away", func(c locktable.ReservationCounts) int { return c.Waiting - c.Away })
		sweep("idle", func(c locktable.ReservationCounts) int { return c.Waiting })
	}
}
