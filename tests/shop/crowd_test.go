package shop_test

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/examples/shop/bot"
	"github.com/ticketing-go/ticketing/internal/testkit/testdb"
)

var (
	full    = flag.Bool("full", false, "run TestCrowd with 20,000 buyers and 2,000 seats")
	arrival = flag.Duration("arrival", time.Minute, "time over which buyers arrive in BenchmarkAdmission")
)

// A scenario is a sale in compressed time. Buyers arrive evenly during arrival, and all leave after limit.
type scenario struct {
	buyers, seats, capacity     int
	arrival, think, cart, limit time.Duration
	standing                    int
	faults                      bool
}

var (
	fullSale  = scenario{buyers: 20_000, seats: 2000, capacity: 200, arrival: 10 * time.Second, think: time.Second, cart: 15 * time.Second, limit: 2 * patience}
	shortSale = scenario{buyers: 300, seats: 150, capacity: 30, arrival: time.Second / 2, think: time.Second / 3, cart: 5 * time.Second, limit: patience}
)

// A visit is what one bot experienced.
type visit struct {
	*bot.Bot
	last                          bot.View
	arrived, queued, finished     time.Time     // the first join was sent; it was answered; the bot left
	permit                        uint64        // fencing token of the first admission; 0 if unknown
	checkout                      time.Duration // spent waiting for payments, failed attempts included
	requests, failures, conflicts int
	stopped                       func() error // non-nil once the run is over
	expired                       int
}

const neverAdmitted = math.MaxUint64

func (v *visit) record(action string, sent time.Time, got bot.View, err error) {
	v.requests++
	if action == "pay" {
		v.checkout += time.Since(sent)
	}
	switch {
	case v.stopped() != nil:
	case err != nil:
		v.failures++
	case v.queued.IsZero():
		v.queued = time.Now()
	case got.Notice == noticeTaken:
		v.conflicts++
	case got.Notice == noticeExpired, got.Notice == noticeCartGone: // the server may have forgotten the cause
		v.expired++
	}
}

// tracePermit reads the buyer's permit from Ticketing when the buyer first leaves the queue. The shop does not reveal it.
func (d *deployment) tracePermit(v *visit) {
	v.Observe = func(action string, sent time.Time, got bot.View, err error) {
		v.record(action, sent, got, err)
		if err != nil || got.Stage == "queue" {
			return
		}
		v.Observe = v.record
		switch door, err := d.reservations.Get(d.t.Context(), "door-"+buyerID(v.Bot)); {
		case got.Stage == "welcome":
			d.t.Errorf("a buyer who followed the poll hint lost the position; the last poll took %v", time.Since(sent))
		case errors.Is(err, reservation.ErrClosed):
			v.permit = neverAdmitted
		case err == nil:
			v.permit = door.Token()
		}
	}
}

// play runs the sale on PostgreSQL, two web servers and three nodes. It returns the visits in order of arrival.
func (s scenario) play(t testing.TB) []*visit {
	d := deploy(t, 3, testdb.Start(t, "postgresql").String())
	flags := fmt.Sprintf("-open-in 0 -seats %d -standing %d -capacity %d -cart %v", s.seats, s.standing, s.capacity, s.cart)
	first, firstServer := d.webServer(flags)
	second, _ := d.webServer(flags)
	// Without the constraints, a double sale shows up as two rows.
	_, err := d.db.Exec(`ALTER TABLE tickets DROP CONSTRAINT tickets_pkey; CREATE INDEX ON tickets (sale, seat);
		ALTER TABLE standing_orders DROP CONSTRAINT standing_orders_pkey; CREATE INDEX ON standing_orders (sale, buyer)`)
	must(t, err)

	var confirmed atomic.Int64
	var crowd sync.WaitGroup
	defer crowd.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), s.limit)
	defer cancel()
	visits, start := make([]*visit, s.buyers), time.Now()
	for i := range visits {
		v := &visit{Bot: bot.New(i, []string{first, second}, s.think)}
		visits[i], v.Observe = v, v.record
		v.stopped = ctx.Err
		if s.faults {
			d.tracePermit(v)
			v.AsksForBest = i%5 < 2
		}
		crowd.Go(func() {
			bot.Sleep(ctx, time.Until(start.Add(s.arrival*time.Duration(i)/time.Duration(s.buyers))))
			v.arrived = time.Now()
			v.last = v.Shop(ctx)
			v.finished = time.Now()
			if v.last.Stage == "bought" && confirmed.Add(int64(len(v.last.Seats))) == int64(s.seats) && !s.faults {
				cancel() // a measurement need not wait a minute for the whole queue to see "sold out"
			}
		})
	}
	if s.faults {
		for i, kill := range []func(){d.killLeader, firstServer.Kill} {
			eventually(t, "sales", func() bool { return len(d.soldSeats()) >= (i+1)*s.seats/4 })
			kill()
			if d.standingLeft() == 0 {
				t.Error("no standing ticket is left to sell after the fault")
			}
			t.Logf("killed %s after %.1f s, with %d seats sold", []string{"the leader", "a web server"}[i], time.Since(start).Seconds(), len(d.soldSeats()))
		}
	}
	crowd.Wait()
	if s.faults {
		must(t, ctx.Err())
		d.checkStanding(s.standing, visits)
	}
	if !errors.Is(ctx.Err(), context.DeadlineExceeded) {
		d.checkSoldOnce(s.seats, visits)
	}
	slices.SortFunc(visits, func(a, b *visit) int { return a.arrived.Compare(b.arrived) })
	return visits
}

// checkSoldOnce requires each seat exactly once, both in the database and among the buyers' confirmations.
func (d *deployment) checkSoldOnce(seats int, visits []*visit) {
	var want, confirmed []int
	for seat := range seats {
		want = append(want, seat)
	}
	for _, v := range visits {
		if v.last.Stage == "bought" {
			confirmed = append(confirmed, v.last.Seats...)
		}
	}
	slices.Sort(confirmed)
	recorded := d.soldSeats()
	if !slices.Equal(recorded, want) || !slices.Equal(confirmed, want) {
		d.t.Errorf("not every seat was sold exactly once: %d seats, %d recorded, %d confirmed", seats, len(recorded), len(confirmed))
	}
}

// checkStanding requires that all standing tickets are sold, and that each buyer has exactly those that were confirmed.
func (d *deployment) checkStanding(total int, visits []*visit) {
	confirmed := 0
	for _, v := range visits {
		confirmed += v.last.Standing
		stored := d.queryNumber(`SELECT coalesce(sum(quantity), 0) FROM standing_orders WHERE sale = $1 AND buyer = $2`, saleName, buyerID(v.Bot))
		if stored != v.last.Standing {
			d.t.Errorf("a buyer has %d standing tickets, and saw %d", stored, v.last.Standing)
		}
	}
	recorded := d.queryNumber(`SELECT sum(quantity) FROM standing_orders`)
	left := d.standingLeft()
	if confirmed != total || recorded != total || left != 0 {
		d.t.Errorf("of %d standing tickets, %d are confirmed, %d recorded and %d left", total, confirmed, recorded, left)
	}
}

// overtakers counts the admitted buyers, and those among them who arrived when another, admitted later or never, was already queued.
func overtakers(visits []*visit) (admitted, overtook int) {
	for _, v := range visits {
		if v.permit == 0 || v.permit == neverAdmitted {
			continue
		}
		admitted++
		if slices.ContainsFunc(visits, func(other *visit) bool { return other.permit > v.permit && other.queued.Before(v.arrived) }) {
			overtook++
		}
	}
	return admitted, overtook
}

func TestOvertakers(t *testing.T) {
	at := func(arrived, queued int64, permit uint64) *visit {
		return &visit{arrived: time.Unix(arrived, 0), queued: time.Unix(queued, 0), permit: permit}
	}
	if admitted, overtook := overtakers([]*visit{at(0, 2, 5), at(1, 3, 4), at(4, 5, 3), at(6, 7, neverAdmitted), at(8, 9, 6)}); admitted != 4 || overtook != 2 {
		t.Errorf("%d admitted and %d overtook, want 4 and 2", admitted, overtook)
	}
}

// figures summarizes a sale. Fairness is the share of the N successful buyers who were among the first N to arrive and stay.
func figures(visits []*visit) map[string]float64 {
	f := make(map[string]float64)
	var checkouts []time.Duration
	var patient []*visit
	for _, v := range visits {
		f["requests"] += float64(v.requests)
		f["errors"] += float64(v.failures)
		f["seat-conflicts"] += float64(v.conflicts)
		f["expired-carts"] += float64(v.expired)
		if v.checkout > 0 {
			checkouts = append(checkouts, v.checkout)
		}
		if v.Abandons == "" {
			patient = append(patient, v)
		}
		if v.last.Stage == "bought" {
			f["orders"]++
			f["seats-sold"] += float64(len(v.last.Seats))
			f["last-sale-s"] = max(f["last-sale-s"], v.finished.Sub(visits[0].arrived).Seconds())
		}
	}
	for _, v := range patient[:int(f["orders"])] {
		if v.last.Stage == "bought" {
			f["fairness-%"] += 100 / f["orders"]
		}
	}
	if len(checkouts) == 0 {
		return f
	}
	slices.Sort(checkouts)
	for _, percentile := range []int{50, 99} {
		f[fmt.Sprintf("checkout-p%d-ms", percentile)] = 1000 * checkouts[len(checkouts)*percentile/100].Seconds()
	}
	return f
}

func TestCrowd(t *testing.T) {
	t.Parallel()
	s := shortSale
	if *full {
		s = fullSale
	}
	s.faults = true
	s.standing = s.seats
	visits := s.play(t)
	admitted, overtook := overtakers(visits)
	t.Logf("%d buyers, %d seats, %d admitted, %d out of order", s.buyers, s.seats, admitted, overtook)
	t.Log(figures(visits))
	if overtook > 0 || admitted < s.seats/bot.MostTickets {
		t.Error("admission was out of order, or too few admissions were traced")
	}
}

// BenchmarkAdmission plays the full sale without faults, with and without the waiting room. A sale that has not sold out
// within its limit is a result, not a failure: see seats-sold.
func BenchmarkAdmission(b *testing.B) {
	program(b, buildServer) // the builds must not count as server time
	program(b, buildShop)
	for _, capacity := range []int{fullSale.capacity, 0} {
		b.Run(fmt.Sprint("capacity=", capacity), func(b *testing.B) {
			s := fullSale
			s.capacity, s.limit = capacity, 2*time.Minute
			s.arrival = *arrival
			own, servers := cpuSeconds(b, syscall.RUSAGE_SELF), cpuSeconds(b, syscall.RUSAGE_CHILDREN)
			b.Cleanup(func() { // runs last: a child's time counts once it has exited
				b.ReportMetric(cpuSeconds(b, syscall.RUSAGE_SELF)-own, "crowd-cpu-s")
				b.ReportMetric(cpuSeconds(b, syscall.RUSAGE_CHILDREN)-servers, "servers-cpu-s")
			})
			for unit, value := range figures(s.play(b)) {
				b.ReportMetric(value, unit)
			}
		})
	}
}

func cpuSeconds(t testing.TB, who int) float64 {
	var usage syscall.Rusage
	must(t, syscall.Getrusage(who, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano()).Seconds()
}
