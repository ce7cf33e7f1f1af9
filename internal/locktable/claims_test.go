package locktable_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// pollingSale is a door with a rate of 5/s, whose buyers follow the advice of their polls.
type pollingSale struct {
	*saleTable
	t        *testing.T
	random   *rand.Rand
	due      []time.Duration // each buyer's next poll
	hidden   func(buyer int) bool
	reports  bool
	admitted []time.Duration
}

func newPollingSale(t *testing.T, buyers int, reports bool) *pollingSale {
	s := newIdlingSale(t, buyers, "30m")
	s.reports = reports
	return s
}

// newIdlingSale returns a paced sale whose buyers have that idle time.
func newIdlingSale(t *testing.T, buyers int, idle string) *pollingSale {
	s := &pollingSale{saleTable: newSaleTable(roomy), t: t, random: rand.New(rand.NewPCG(1, 2)), reports: true}
	s.due = make([]time.Duration, buyers)
	s.hidden = func(int) bool { return false }
	s.idle = idle
	s.play("op sets door capacity=50000 rate=5", "op pauses door")
	s.crowd(0, buyers)
	s.play("op resumes door")
	return s
}

// pass runs the sale for that long. While the gates are down, a buyer tries again every few seconds.
func (s *pollingSale) pass(d time.Duration, down bool) {
	for end := s.now + d; s.now < end; s.run(50 * time.Millisecond) {
		if s.reports && !down && s.now%time.Second == 0 {
			s.report(locktable.LoadReport{Blind: true})
		}
		for buyer, due := range s.due {
			switch {
			case due > s.now:
			case down:
				s.due[buyer] = s.now + time.Duration(s.random.Int64N(int64(5*time.Second)))
			default:
				s.poll(buyer)
			}
		}
	}
}

func (s *pollingSale) poll(buyer int) {
	v, err := s.request(&locktable.ReservationRequest{Op: locktable.WaitReservation, Client: "-", ID: buyerID(buyer)})
	switch {
	case err != nil:
		s.t.Fatalf("buyer %d at %v: %v", buyer, s.now, err)
	case v.State == locktable.ReservationHeld:
		s.admitted = append(s.admitted, s.now)
		s.due[buyer] = locktable.Forever
	case s.hidden(buyer):
		s.due[buyer] = s.now + 40*time.Second + time.Duration(s.random.Int64N(int64(20*time.Second)))
	default:
		s.due[buyer] = s.now + v.PollAfter
	}
}

// peakOf returns the most admissions in any 5 s.
func peakOf(admitted []time.Duration) (most int) {
	first := 0
	for last, at := range admitted {
		for at-admitted[first] >= 5*time.Second {
			first++
		}
		most = max(most, last-first+1)
	}
	return most
}

func TestAdmissionsKeepTheRateAfterAnOutage(t *testing.T) {
	for name, c := range map[string]struct {
		outages  []time.Duration
		failover bool
	}{
		"a short outage":     {outages: []time.Duration{5 * time.Second}},
		"a redeployment":     {outages: []time.Duration{20 * time.Second}},
		"a long outage":      {outages: []time.Duration{3 * time.Minute}},
		"two outages":        {outages: []time.Duration{20 * time.Second, 15 * time.Second}},
		"under a new leader": {outages: []time.Duration{50 * time.Second}, failover: true},
	} {
		s := newPollingSale(t, 800, true)
		s.pass(10*time.Second, false)
		if c.failover {
			s.failover()
		}
		for _, outage := range c.outages {
			s.pass(outage, true)
			s.pass(5*time.Second, false)
		}
		before := len(s.admitted)
		s.pass(time.Minute, false)
		if peak, minute := peakOf(s.admitted), len(s.admitted)-before; peak > 40 || minute < 285 {
			t.Errorf("%s: %d admissions in 5 s and %d in the next minute, want at most 40 and about 300", name, peak, minute)
		}
	}
}

func TestADeferredClaimKeepsItsOffer(t *testing.T) {
	s := newPollingSale(t, 400, true)
	s.pass(10*time.Second, false)
	s.pass(20*time.Second, true)
	s.pass(2*time.Minute, false)
	if v := s.door(); v.Funnel.Admitted != 400 || v.MissedOffers != 0 || v.Shop.Reported {
		t.Errorf("got %+v, want 400 admitted, no missed offer, and nothing known of the shop", v)
	}
}

// Long polls take each admission the moment that the rate allows it, which must not shut out a buyer who polls seldom.
func TestASlowPollerIsAdmittedAmongLongPolls(t *testing.T) {
	const slow, piledUp, buyers = 18, 21, 1000
	for _, gap := range []time.Duration{7050 * time.Millisecond, 25050 * time.Millisecond} {
		s := newPollingSale(t, buyers, true)
		s.report(locktable.LoadReport{Blind: true})
		s.run(4 * time.Second)
		s.pollLong(piledUp)
		for buyer := range piledUp {
			s.poll(buyer)
		}
		for range 2 {
			s.due[slow] = locktable.Forever
			s.pass(gap, false)
			s.poll(slow)
		}
		if s.due[slow] != locktable.Forever {
			t.Errorf("a buyer who polls every %v is still being overtaken at %v", gap, s.now)
		}
	}
}

// pollLong parks a long poll for each buyer from first on.
func (s *pollingSale) pollLong(first int) {
	for buyer := first; buyer < len(s.due); buyer++ {
		_, _ = s.request(&locktable.ReservationRequest{Op: locktable.WaitReservation, Client: "-", ID: buyerID(buyer), Park: true})
		s.due[buyer] = locktable.Forever
	}
}

func TestADeferredOfferOutlastsTheGapOfAHiddenTab(t *testing.T) {
	const gap = 50 * time.Second
	s := newPollingSale(t, 20, true)
	s.report(locktable.LoadReport{Blind: true})
	s.run(gap)
	for range 3 {
		for buyer, due := range s.due {
			if due != locktable.Forever {
				s.poll(buyer)
			}
		}
		s.run(gap)
	}
	if v := s.door(); v.Funnel.Admitted != 20 || v.MissedOffers != 0 {
		t.Errorf("%d of 20 were admitted, and %d offers missed", v.Funnel.Admitted, v.MissedOffers)
	}
}

func TestAFailoverLosesNoDeferredClaim(t *testing.T) {
	for _, idle := range []string{"30m", "24h"} {
		s := newIdlingSale(t, 300, idle)
		s.pass(10*time.Second, false)
		s.pass(25*time.Second, true)
		s.pass(10*time.Second, false)
		s.failover()
		s.pass(2*time.Minute, false)
		if len(s.admitted) != 300 {
			t.Errorf("idle %s: %d of 300 were admitted", idle, len(s.admitted))
		}
	}
}

func TestClaimsAreNotPacedWithoutAShop(t *testing.T) {
	s := newPollingSale(t, 200, false)
	s.pass(20*time.Second, true)
	for buyer := range 100 {
		s.poll(buyer)
	}
	if len(s.admitted) != 100 {
		t.Errorf("%d of 100 offers were claimed", len(s.admitted))
	}
}

func TestPacedClaimsCostFewAdmissions(t *testing.T) {
	admissions := func(paced, hiddenTabs bool) float64 {
		s := newPollingSale(t, 2500, paced)
		s.hidden = func(buyer int) bool { return hiddenTabs && buyer%5 == 0 }
		for buyer := 1; buyer < len(s.due); buyer += 4 { // these have left
			s.due[buyer] = locktable.Forever
		}
		s.pass(150*time.Second, false)
		s.failover()
		s.pass(150*time.Second, false)
		return float64(len(s.admitted))
	}
	if paced, free := admissions(true, false), admissions(false, false); paced < free {
		t.Errorf("with absent buyers and a failover, %v were admitted, and %v without pacing", paced, free)
	}
	if !slow.Enabled() {
		return
	}
	// Buyers who poll at random claim in bunches, which exceed the rate.
	if paced, free := admissions(true, true), admissions(false, true); paced < 0.97*free {
		t.Errorf("with hidden tabs too, %v were admitted, and %v without pacing", paced, free)
	}
}
