package locktable_test

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const (
	checkoutMaxWait = 2 * time.Second
	checkoutStep    = time.Millisecond
)

// checkout plays buyers who take one of four permits for an order, in virtual time.
type checkout struct {
	*saleTable
	order    func(n int) time.Duration // the length of the nth order
	maxWait  time.Duration
	patience time.Duration // 0: unlimited
	hangUp   time.Duration // if set, a buyer leaves without notice, and its DELETE takes this long
	agenda   map[time.Duration][]func()

	buyers, served, refused, timedOut int
	longestWait                       time.Duration
}

func newCheckout(order func(int) time.Duration) *checkout {
	c := &checkout{saleTable: newSaleTable(roomy), order: order, maxWait: checkoutMaxWait, agenda: map[time.Duration][]func(){}}
	c.play("op sets door capacity=4")
	return c
}

func always(d time.Duration) func(int) time.Duration { return func(int) time.Duration { return d } }

func (c *checkout) after(d time.Duration, f func()) {
	at := c.now + max(d.Truncate(checkoutStep), checkoutStep)
	c.agenda[at] = append(c.agenda[at], f)
}

func (c *checkout) pass(d time.Duration) {
	for end := c.now + d; c.now < end; {
		c.advance(checkoutStep)
		for _, f := range c.agenda[c.now] {
			f()
			c.flush()
		}
		delete(c.agenda, c.now)
	}
}

// send lets that many buyers arrive evenly over a time, with the present maxWait and patience.
func (c *checkout) send(buyers int, over time.Duration) {
	maxWait, patience := c.maxWait, c.patience
	for i := range buyers {
		c.after(over*time.Duration(i)/time.Duration(buyers), func() { c.buy(maxWait, patience) })
	}
}

func (c *checkout) buy(maxWait, patience time.Duration) {
	c.buyers++
	id, arrived := buyerID(c.buyers), c.now
	put := parseReservation(strings.Fields(id + " puts sem=door queue"))
	put.MaxWait = maxWait
	poll := parseReservation(strings.Fields(id + " waits park leave"))
	gone := false
	poll.Done = func(v locktable.Reservation, err error) {
		if err != nil || gone {
			c.timedOut++
			return
		}
		must(v.State == locktable.ReservationHeld, "a poll has ended with %+v", v)
		c.longestWait = max(c.longestWait, c.now-arrived)
		c.after(c.order(c.served), func() { c.play(id + " deletes") })
		c.served++
		patience = 0
	}
	if _, err := c.request(put); errors.Is(err, locktable.ErrWaitTooLong) {
		c.refused++
		return
	}
	c.SubmitReservation(c.now, poll)
	c.after(patience, func() {
		switch {
		case patience == 0:
		case c.hangUp == 0:
			c.Unpark(c.now, poll)
		default:
			gone = true
			c.after(c.hangUp, func() { c.play(id + " deletes") })
		}
	})
}

func (c *checkout) resetCounts() { c.served, c.refused, c.timedOut, c.longestWait = 0, 0, 0, 0 }

// stalling returns orders of 10 ms, of which the four from the nth on take 0.4 s longer.
func stalling(first int) func(int) time.Duration {
	return func(n int) time.Duration {
		if n >= first && n < first+4 {
			return 410 * time.Millisecond
		}
		return 10 * time.Millisecond
	}
}

// mixed returns orders of 2 ms, of which that share takes the long time instead.
func mixed(random *rand.Rand, share float64, long time.Duration) func(int) time.Duration {
	return func(int) time.Duration {
		if random.Float64() < share {
			return long
		}
		return 2 * time.Millisecond
	}
}

// expectWhole sends a burst, and fails unless it fits and nobody is refused.
func (c *checkout) expectWhole(t *testing.T, buyers int, over time.Duration) {
	t.Helper()
	c.resetCounts()
	c.send(buyers, over)
	c.pass(over + checkoutMaxWait)
	if c.served != buyers || c.longestWait > checkoutMaxWait {
		t.Errorf("served %d of %d within %v, and refused %d", c.served, buyers, c.longestWait, c.refused)
	}
}

func TestABurstThatFitsIsServedWhole(t *testing.T) {
	t.Run("at once", func(t *testing.T) {
		newCheckout(always(10*time.Millisecond)).expectWhole(t, 790, 0)
		newCheckout(always(2*time.Millisecond)).expectWhole(t, 3900, 100*time.Millisecond)
	})
	t.Run("for longer than the limit", func(t *testing.T) {
		newCheckout(always(10*time.Millisecond)).expectWhole(t, 2380, 4*time.Second)
	})
	t.Run("with a stall at any time", func(t *testing.T) {
		for first := 0; first < 300; first += 300 / int(runs(50)) {
			newCheckout(stalling(first)).expectWhole(t, 1000, time.Second)
		}
	})
	t.Run("with a stall late in a long burst", func(t *testing.T) {
		newCheckout(stalling(1000)).expectWhole(t, 2200, 4*time.Second)
	})
	t.Run("after a slow period", func(t *testing.T) {
		c := newCheckout(always(500 * time.Millisecond))
		c.send(2000, 20*time.Second)
		c.pass(30 * time.Second)
		c.order = always(10 * time.Millisecond)
		c.expectWhole(t, 790, 0)
	})
	t.Run("under a new leader", func(t *testing.T) {
		c := newCheckout(always(500 * time.Millisecond))
		c.play("a puts sem=door", "b puts sem=door", "c puts sem=door", "d puts sem=door", "e puts sem=door queue")
		c.pass(5 * time.Second)
		c.failover()
		c.order = always(10 * time.Millisecond)
		c.after(100*time.Millisecond, func() { c.play("e deletes", "a deletes", "b deletes", "c deletes", "d deletes") })
		c.expectWhole(t, 850, 300*time.Millisecond)
	})
	t.Run("of orders that take most of the limit", func(t *testing.T) {
		c := newCheckout(always(1500 * time.Millisecond))
		c.send(8, 100*time.Millisecond)
		c.pass(2900 * time.Millisecond)
		c.expectWhole(t, 8, 0)
	})
	t.Run("at the end of a grace period", func(t *testing.T) {
		c := newCheckout(always(10 * time.Millisecond))
		c.Table = locktable.New(roomy, 1, sinkFunc(quiet))
		c.Commit(c.now, c.Begin(c.now, locktable.Proposer{Stint: 1}, locktable.StartTerms{Grace: 10 * time.Second}))
		c.play("op sets door capacity=4")
		c.send(400, 8*time.Second)
		c.pass(8500 * time.Millisecond)
		if c.refused < 399 {
			t.Errorf("only %d of 400 were refused long before its end", c.refused)
		}
		c.expectWhole(t, 75, 1400*time.Millisecond)
	})
	t.Run("through a short pause", func(t *testing.T) {
		c := newCheckout(always(10 * time.Millisecond))
		c.play("op pauses door")
		c.after(time.Second, func() { c.play("op resumes door") })
		c.expectWhole(t, 700, time.Second)
	})
}

// Each burst is first played without a limit, and then asks for just the longest wait that it had.
func TestABurstOfMixedOrdersIsServedWhole(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.For(t), 1))
	for _, share := range []float64{0.02, 0.1, 0.6} {
		for range runs(10) {
			var lengths []time.Duration
			draw := mixed(random, share, time.Duration(float64(10*time.Millisecond)/share))
			for n := range 700 {
				lengths = append(lengths, draw(n))
			}
			play := func(maxWait time.Duration) *checkout {
				c := newCheckout(func(n int) time.Duration { return lengths[n] })
				c.maxWait = maxWait
				c.send(len(lengths), 600*time.Millisecond)
				c.pass(5 * time.Second)
				return c
			}
			needed := play(0).longestWait
			if c := play(needed); c.refused > 0 {
				t.Errorf("with %v of long orders, %d buyers were refused who would have been served within %v", share, c.refused, needed)
			}
		}
	}
}

func TestOverloadIsRefusedAndNotQueued(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.For(t), 2))
	for name, c := range map[string]struct {
		order     func(int) time.Duration
		perSecond int
		inVain    float64 // the share of served buyers that may time out besides
	}{
		"fast orders":  {always(4 * time.Millisecond), 1000, 0},
		"slow orders":  {always(200 * time.Millisecond), 20, 0},
		"mixed orders": {mixed(random, 0.1, 182*time.Millisecond), 200, 0.25},
	} {
		t.Run(name, func(t *testing.T) {
			if name == "fast orders" {
				slow.Test(t)
			}
			s := newCheckout(c.order)
			s.patience = checkoutMaxWait * 9 / 8
			s.send(10*c.perSecond*16, 16*time.Second)
			s.pass(6 * time.Second)
			s.resetCounts()
			s.pass(10 * time.Second)
			if s.served < 8*c.perSecond || float64(s.timedOut) > c.inVain*float64(s.served) {
				t.Errorf("in 10 s: %d served, %d refused and %d timed out", s.served, s.refused, s.timedOut)
			}
		})
	}
}

// A grant that crosses a DELETE looks like a very short order.
func TestBuyersWhoHangUpDoNotMakeTheQueueLookFast(t *testing.T) {
	for _, order := range []time.Duration{50 * time.Millisecond, 200 * time.Millisecond} {
		c := newCheckout(always(order))
		c.patience, c.hangUp = checkoutMaxWait*5/4, order/4
		perSecond := int(4 * time.Second / order)
		c.send(10*perSecond*16, 16*time.Second)
		c.pass(6 * time.Second)
		c.resetCounts()
		c.pass(10 * time.Second)
		if c.served < 10*perSecond || c.timedOut > 0 {
			t.Errorf("orders of %v, in 10 s: %d served, and %d hung up", order, c.served, c.timedOut)
		}
	}
}

// The cost of its waiters slows a backend's orders, so that the pace is known late.
func TestAFloodIsBoundedBeforeItsPaceIsKnown(t *testing.T) {
	c := newCheckout(func(n int) time.Duration {
		if n < 8 {
			return 20 * time.Millisecond
		}
		return 200 * time.Millisecond
	})
	c.send(5000, time.Second)
	c.pass(time.Second)
	if waiting := c.door().Waiting; waiting > 1000 {
		t.Errorf("%d wait", waiting)
	}
}

// The first wave times out together, while the backends remember their refusals.
func TestAnOverloadOutlastsAMomentWithoutWaiters(t *testing.T) {
	c := newCheckout(always(50 * time.Millisecond))
	c.patience = checkoutMaxWait
	c.send(2000, 2*time.Second)
	c.pass(3200 * time.Millisecond)
	if door := c.door(); door.Waiting+door.Held > 0 {
		t.Fatalf("the first wave has not ended: %+v", door)
	}
	c.send(900, 0)
	c.pass(checkoutStep)
	if c.door().Waiting > 300 {
		t.Errorf("%d of the second wave wait", c.door().Waiting)
	}
}

func TestAFrozenShopGetsNoLongQueue(t *testing.T) {
	c := newCheckout(always(time.Minute))
	c.patience = checkoutMaxWait
	c.send(10_000, 10*time.Second)
	c.pass(2*checkoutMaxWait + checkoutStep)
	for range 5 {
		c.pass(time.Second)
		if waiting := c.door().Waiting; waiting > 20 {
			t.Fatalf("%d wait after %v", waiting, c.now)
		}
	}
}

// The crowd of another backend sets no limit, and would take over 20 s to serve if it stayed.
func TestAPatientBuyerIsNotRefusedBehindAnImpatientCrowd(t *testing.T) {
	c := newCheckout(always(50 * time.Millisecond))
	c.maxWait, c.patience = 0, 2*time.Second
	c.send(8000, 10*time.Second)
	c.pass(6 * time.Second)
	c.maxWait, c.patience = 8*time.Second, 0
	c.send(20, 2*time.Second)
	c.pass(4 * time.Second)
	if c.refused > 0 {
		t.Errorf("%d of 20 were refused", c.refused)
	}
}

func TestRefusalOfASemaphoreThatGrantsNothing(t *testing.T) {
	ask := func(s *saleTable, id string) (time.Duration, error) {
		v, err := s.request(parseReservation(strings.Fields(id + " puts sem=door queue max-wait=10s")))
		return v.RetryAfter, err
	}
	for _, c := range []struct {
		controls     []string
		first, later time.Duration // the advice at once, and 11 s later; 0 if the buyer may queue
	}{
		{[]string{"op sets door capacity=4 open-at=1m"}, 50 * time.Second, 39 * time.Second},
		{[]string{"op sets door capacity=4 open-at=20s"}, 10 * time.Second, 0},
		{[]string{"op sets door capacity=4", "op pauses door"}, 0, 10 * time.Second},
		{[]string{"op sets door capacity=0"}, 0, 10 * time.Second},
	} {
		s := newSaleTable(roomy)
		s.play(c.controls...)
		refusals := uint64(0)
		for i, want := range []time.Duration{c.first, c.later} {
			got, err := ask(s, buyerID(i))
			if got != want || errors.Is(err, locktable.ErrWaitTooLong) != (want > 0) {
				t.Errorf("%v, at %v: got %v and %v, want %v", c.controls, s.now, err, got, want)
			}
			if want > 0 {
				refusals++
			}
			s.run(11 * time.Second)
		}
		counts := s.ReservationCounts()
		if got := []uint64{counts.WaitTooLong, counts.Busy, counts.Created}; !slices.Equal(got, []uint64{refusals, 0, 2 - refusals}) {
			t.Errorf("%v: counted %v as refused, busy and created", c.controls, got)
		}
	}
}

func TestEachLeaderCountsTheRefusalsOfEachSemaphore(t *testing.T) {
	s := newSaleTable(roomy)
	refuse := func() {
		_, err := s.request(parseReservation(strings.Fields("a puts sem=door queue max-wait=10s")))
		must(errors.Is(err, locktable.ErrWaitTooLong), "got %v, want a refusal", err)
	}
	want := func(when string, door uint64) {
		t.Helper()
		other, _ := s.Semaphore(s.now, "other")
		if got := s.door().WaitTooLong; got != door || other.WaitTooLong != 0 {
			t.Errorf("%s: door has %d refusals and other %d, want %d and 0", when, got, other.WaitTooLong, door)
		}
	}
	s.play("op sets door capacity=4 open-at=1h", "op sets other capacity=4")
	refuse()
	refuse()
	s.play("op closes door", "op purges door", "op resumes door")
	want("after a purge", 2)
	s.play("op removes door", "op sets door capacity=4 open-at=1h")
	want("after a deletion", 0)
	refuse()
	s.Lose(s.now)
	want("on a follower", 0)
	s.lead()
	refuse()
	want("in the next epoch", 1)
}

func TestARepeatedPutIsNeverRefused(t *testing.T) {
	s := newSaleTable(roomy)
	s.play("op sets door capacity=0", "alice puts sem=door queue max-wait=1s")
	s.run(5 * time.Second)
	s.play("alice puts sem=door queue max-wait=1s")
}
