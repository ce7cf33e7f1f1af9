package locktable_test

import (
	"bytes"
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// saleTable is a standalone table with synchronous requests.
type saleTable struct {
	*locktable.Table
	now      time.Duration
	epoch    uint64
	idle     string // of a crowd
	recorded func(*locktable.Record)
	grants   []locktable.GrantEvent
}

func newSaleTable(limits locktable.Limits) *saleTable {
	s := &saleTable{Table: locktable.New(limits, 1, sinkFunc(quiet)), recorded: func(*locktable.Record) {}}
	s.SetWitness(s)
	s.lead()
	return s
}

func (s *saleTable) Granted(g *locktable.GrantEvent) { s.grants = append(s.grants, *g) }
func (*saleTable) Ended(*locktable.EndEvent)         {}
func (*saleTable) Restored(locktable.Token)          {}

func (s *saleTable) lead() {
	s.epoch++
	s.Commit(s.now, s.Begin(s.now, locktable.Proposer{Stint: s.epoch}, locktable.StartTerms{}))
}

func (s *saleTable) flush() {
	for r := s.Propose(s.now); r != nil; r = s.Propose(s.now) {
		s.recorded(r)
		s.Commit(s.now, r)
	}
}

// advance moves the clock in one jump, and does all that is then due.
func (s *saleTable) advance(d time.Duration) {
	s.now += d
	for at, ok := s.now, true; ok && at <= s.now; at, ok = s.Deadline() {
		s.Tick(s.now)
		s.flush()
	}
}

// run advances from deadline to deadline.
func (s *saleTable) run(d time.Duration) {
	for end := s.now + d; s.now < end; {
		at, _ := s.Deadline()
		s.advance(max(min(at, end)-s.now, 0))
	}
}

var errUnanswered = errors.New("no response")

func (s *saleTable) request(q *locktable.ReservationRequest) (v locktable.Reservation, err error) {
	err, q.Done = errUnanswered, func(got locktable.Reservation, failure error) { v, err = got, failure }
	s.SubmitReservation(s.now, q)
	s.flush()
	return v, err
}

func (s *saleTable) control(line string) (err error) {
	q := parseSemaphore(strings.Fields(line))
	err, q.Done = errUnanswered, func(_ locktable.SemaphoreView, failure error) { err = failure }
	s.SubmitSemaphore(s.now, q)
	s.flush()
	return err
}

// play runs requests in the words of TestSaleDialogues, which must succeed.
func (s *saleTable) play(lines ...string) {
	for _, line := range lines {
		var err error
		if strings.HasPrefix(line, "op ") {
			err = s.control(line)
		} else {
			_, err = s.request(parseReservation(strings.Fields(line)))
		}
		must(err == nil, "%s: %v", line, err)
	}
}

func buyerID(i int) string { return fmt.Sprintf("%036d", i) }

// crowd queues the buyers from first up to last, exclusive, at the semaphore door.
func (s *saleTable) crowd(first, last int) {
	random, q := rand.New(rand.NewPCG(uint64(first), 2)), parseReservation(strings.Fields("x puts sem=door queue idle="+cmp.Or(s.idle, "5m")))
	for i := first; i < last; i++ {
		q.ID, q.Lot = buyerID(i), random.Uint64()
		_, err := s.request(new(*q))
		must(err == nil, "buyer %d: %v", i, err)
	}
}

func unlocked(f func()) bool {
	f()
	return true
}

// failover replaces the table with one that has only its snapshot.
func (s *saleTable) failover() {
	var b bytes.Buffer
	must(s.Capture().Stream(&b, unlocked) == nil, "the snapshot cannot be written")
	snapshot, err := locktable.ReadSnapshot(&b)
	must(err == nil, "%v", err)
	s.Table = locktable.New(roomy, 1, sinkFunc(quiet))
	must(s.Install(s.now, snapshot) == nil, "the snapshot cannot be installed")
	s.SetWitness(s)
	s.lead()
}

func TestShuffleIsUniformAndSurvivesFailover(t *testing.T) {
	const late, bins = 100, 10
	early := manyKeys / 10
	if !slow.Enabled() {
		early = min(early, 10_000)
	}
	served := func(interrupt func(*saleTable)) (arrivals []int) {
		s := newSaleTable(roomy)
		s.idle = "2h" // a waiting list, so nobody is passed over
		s.play(fmt.Sprintf("op sets door capacity=%d open-at=10s shuffle=on", early*2/5))
		s.crowd(0, early/2)
		interrupt(s)
		s.crowd(early/2, early)
		s.advance(10 * time.Second)
		s.crowd(early, early+late)
		arrival := map[uint64]int{}
		for i, r := range s.Reservations() {
			arrival[r.Serial] = i
		}
		interrupt(s)
		s.advance(2 * time.Minute)
		s.advance(2 * time.Minute)
		for _, g := range s.grants {
			arrivals = append(arrivals, arrival[g.Serial])
		}
		return arrivals
	}
	order := served(func(*saleTable) {})
	if len(order) != early+late || order[early] != early || !slices.IsSorted(order[early:]) {
		t.Fatalf("served %d, want %d followed by %d latecomers in order", len(order), early, late)
	}
	if !slices.Equal(order, served((*saleTable).failover)) {
		t.Error("failover changed the order")
	}
	var cells [bins * bins]float64
	var squares, chi float64
	for position, arrival := range order[:early] {
		cells[position*bins/early*bins+arrival*bins/early]++
		squares += float64(position-arrival) * float64(position-arrival)
	}
	for _, n := range cells {
		expected := float64(early) / bins / bins
		chi += (n - expected) * (n - expected) / expected
	}
	spearman := 1 - 6*squares/float64(early*(early*early-1))
	t.Logf("%d buyers: chi-squared %.1f with 81 degrees of freedom, rank correlation %.4f", early, chi, spearman)
	if chi > 126 || math.Abs(spearman) > 3.3/math.Sqrt(float64(early)) { // both at p = 0.001
		t.Error("the order depends on arrival")
	}
}

func TestRateIsReachedAndNeverExceeded(t *testing.T) {
	for _, rate := range []int{3, 50, 1000, 2501} {
		s := newSaleTable(roomy)
		s.play(fmt.Sprintf("op sets door capacity=50000 rate=%d", rate), "op pauses door")
		s.crowd(0, 3*rate)
		s.run(5 * time.Second)
		s.play("op resumes door")
		s.run(time.Second)
		s.failover()
		s.run(time.Second)
		if len(s.grants) < 2*rate*99/100 {
			t.Errorf("rate %d/s: %d grants in 2 s", rate, len(s.grants))
		}
		for i := rate; i < len(s.grants); i++ {
			if micros := s.grants[i].Micros - s.grants[i-rate].Micros; micros < 1e6 {
				t.Fatalf("rate %d/s: %d grants within %d µs", rate, rate+1, micros)
			}
		}
	}
}

func TestWaitingReservationsAreSmallAndSweptInBatches(t *testing.T) {
	const buyers = manyKeys / 10
	s := newSaleTable(roomy)
	s.play("op sets door capacity=1 open-at=1h shuffle=on")
	before := int(heap())
	s.crowd(0, buyers)
	if each := (int(heap()) - before) / buyers; each > 165 {
		t.Errorf("a waiting reservation takes %d bytes, want at most 165", each)
	}
	s.advance(5 * time.Minute)
	if n := s.ReservationCounts().IdledOut; n == 0 || n > 1024 {
		t.Errorf("one tick dropped %d, want 1 to 1024", n)
	}
	s.run(2 * time.Second)
	s.ForgetEndings()
	if left := int(heap()) - before; left > 1<<20 || s.ReservationCounts().Waiting > 0 {
		t.Errorf("%d bytes are left: %+v", left, s.ReservationCounts())
	}
	runtime.KeepAlive(s)
}

func TestNewLeaderServesEveryKeyQueue(t *testing.T) {
	const keys = 1000
	s := newSaleTable(roomy)
	s.play("holder puts z")
	for i := range keys { // each reservation waits for a free key, behind a connected set that the failover removes
		s.Acquire(0, lease(session(0, 0, 1), keySet(buyerID(i), "z"), time.Hour))
		s.play(fmt.Sprintf("r%d puts %s queue", i, buyerID(i)))
	}
	waiting := s.ReservationCounts().Waiting
	s.failover()
	s.run(time.Millisecond)
	if c := s.ReservationCounts(); waiting != keys || c.Offered != keys {
		t.Errorf("%d waited and %d have offers, want %d", waiting, c.Offered, keys)
	}
}

func TestByteCapStopsLargeKeySets(t *testing.T) {
	limits := roomy
	limits.MaxReservations = 1000
	s, keys := newSaleTable(limits), ""
	for i := range 16 {
		keys += fmt.Sprintf(" %0128d", i)
	}
	var err error
	for i := 0; err == nil; i++ {
		_, err = s.request(parseReservation(strings.Fields(buyerID(i) + " puts queue" + keys)))
	}
	if c := s.ReservationCounts(); !errors.Is(err, locktable.ErrBusy) || c.Waiting < 100 || c.Bytes > 1<<20 {
		t.Errorf("got %v at %+v, want ErrBusy at 1 MiB", err, c)
	}
}

func TestSemaphoreLimit(t *testing.T) {
	s := newSaleTable(roomy)
	for i := range locktable.MaxSemaphores {
		s.play(fmt.Sprintf("op sets %0120d capacity=1", i))
	}
	s.failover()
	if err := s.control("op sets more capacity=1"); !errors.Is(err, locktable.ErrRejected) {
		t.Errorf("got %v, want ErrRejected", err)
	}
}

func TestReservationsStayOutOfLockStatistics(t *testing.T) {
	s := newSaleTable(roomy)
	s.play("a puts seat", "b puts seat queue")
	s.advance(20 * time.Second)
	if v, _ := s.ViewKey(s.now, []byte("seat")); !v.Reserved || v.Reservations != 1 || v.Waiters != 0 || v.OldestWait != 0 {
		t.Errorf("got %+v, want a reserved key with one reservation and no waiter", v)
	}
	s.play("a deletes", "b waits")
	if s.Waits().Sum+s.Holds().Sum != 0 {
		t.Errorf("the histograms have %v of waits and %v of holds", s.Waits().Sum, s.Holds().Sum)
	}
}

var crowdSize = flag.Int("crowd", 1_000_000, "waiters in BenchmarkCrowd")

// BenchmarkCrowd measures a table in which a shuffled crowd waits.
func BenchmarkCrowd(b *testing.B) {
	buyers, limits := *crowdSize, roomy
	limits.MaxReservations = buyers
	s := newSaleTable(limits)
	s.play("op sets door capacity=500 open-at=10s shuffle=on")
	s.crowd(0, buyers)
	s.advance(10 * time.Second)
	b.Run("poll", func(b *testing.B) {
		for b.Loop() {
			_, err := s.request(&locktable.ReservationRequest{Op: locktable.WaitReservation, Client: "-", ID: buyerID(rand.IntN(buyers))})
			must(err == nil, "%v", err)
		}
		b.ReportMetric(float64(heap())/(1<<20), "heap-MiB")
	})
	b.Run("garbage collection", func(b *testing.B) {
		for b.Loop() {
			runtime.GC()
		}
	})
	b.Run("leader change", func(b *testing.B) {
		for b.Loop() {
			s.lead()
		}
	})
	b.Run("snapshot and restore", func(b *testing.B) {
		for b.Loop() {
			s.failover()
		}
		b.ReportMetric(float64(len(s.Snapshot(nil)))/(1<<20), "snapshot-MiB")
	})
}

func TestRateIsReachedWithLateTimers(t *testing.T) {
	for _, rate := range []int{200, 500, 800, 2501} {
		s, rnd := newSaleTable(roomy), rand.New(rand.NewPCG(1, 2))
		s.play(fmt.Sprintf("op sets door capacity=50000 rate=%d", rate), "op pauses door")
		s.crowd(0, 3*rate)
		s.play("op resumes door")
		for end := s.now + 2*time.Second; s.now < end; {
			at, _ := s.Deadline()
			s.advance(max(at-s.now, 0) + time.Duration(rnd.Int64N(int64(time.Millisecond))))
		}
		if len(s.grants) < 2*rate*98/100 {
			t.Errorf("rate %d/s: %d grants in 2 s", rate, len(s.grants))
		}
		for i := rate; i < len(s.grants); i++ {
			if micros := s.grants[i].Micros - s.grants[i-rate].Micros; micros < 1e6 {
				t.Fatalf("rate %d/s: %d grants within %d µs", rate, rate+1, micros)
			}
		}
	}
}
