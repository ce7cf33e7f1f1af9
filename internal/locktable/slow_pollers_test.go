package locktable_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// pollers describes a crowd in which some buyers ignore the advice, and poll at their own gap.
type pollers struct {
	rate     int     // per second
	slow     float64 // their share
	gap      time.Duration
	uneven   bool // each gap is random, from half of gap to all of it
	together bool // they all poll at the same moments, as through one batch
}

// pollerSale is a door at which buyers arrive as fast as the rate admits them, so that its queue stays equally long.
type pollerSale struct {
	*saleTable
	pollers
	t        *testing.T
	paced    bool
	random   *rand.Rand
	due      map[time.Duration][]int // buyers, by the time of their next poll
	slowness []*rand.Rand            // by buyer; nil for one that follows the advice
	admitted []time.Duration
}

const pollerStep = 50 * time.Millisecond

func newPollerSale(t *testing.T, p pollers, paced bool) *pollerSale {
	s := &pollerSale{saleTable: newSaleTable(roomy), pollers: p, t: t, paced: paced}
	s.random = rand.New(rand.NewPCG(1, 2))
	s.due = map[time.Duration][]int{}
	s.play(fmt.Sprintf("op sets door capacity=50000 rate=%d", p.rate), "op pauses door")
	s.arrive(p.rate * int((2*p.gap+10*time.Second)/time.Second))
	s.play("op resumes door")
	return s
}

func (s *pollerSale) arrive(buyers int) {
	put := parseReservation(strings.Fields("x puts sem=door queue idle=30m"))
	for range buyers {
		buyer := len(s.slowness)
		var own *rand.Rand
		if s.random.Float64() < s.slow {
			own = rand.New(rand.NewPCG(uint64(buyer), 3))
		}
		s.slowness = append(s.slowness, own)
		after := time.Duration(s.random.Int64N(int64(s.gap)))
		switch {
		case own == nil:
			after %= time.Second
		case s.together:
			after = s.gap - s.now%s.gap
		}
		put.ID = buyerID(buyer)
		if _, waits := s.send(new(*put)); waits {
			s.pollAfter(buyer, after)
		}
	}
}

func (s *pollerSale) pollAfter(buyer int, after time.Duration) {
	at := s.now + max(after.Truncate(pollerStep), pollerStep)
	s.due[at] = append(s.due[at], buyer)
}

// pass runs the sale for that long. While the gates are down, a buyer who follows the advice retries every few seconds.
func (s *pollerSale) pass(d time.Duration, down bool) {
	for end := s.now + d; s.now < end; s.run(pollerStep) {
		if !down && s.now%time.Second == 0 {
			s.arrive(s.rate)
			if s.paced {
				s.report(locktable.LoadReport{Blind: true})
			}
		}
		for _, buyer := range s.due[s.now] {
			if down {
				s.pollAgain(buyer, time.Duration(s.random.Int64N(int64(5*time.Second))))
			} else {
				s.poll(buyer)
			}
		}
		delete(s.due, s.now)
	}
}

func (s *pollerSale) poll(buyer int) {
	advice, waits := s.send(&locktable.ReservationRequest{Op: locktable.WaitReservation, Client: "-", ID: buyerID(buyer)})
	if waits {
		s.pollAgain(buyer, advice)
	}
}

func (s *pollerSale) send(q *locktable.ReservationRequest) (advice time.Duration, waits bool) {
	v, err := s.request(q)
	if err != nil {
		s.t.Fatalf("buyer %s at %v: %v", q.ID, s.now, err)
	}
	if v.State == locktable.ReservationHeld {
		s.admitted = append(s.admitted, s.now)
	}
	return v.PollAfter, v.State != locktable.ReservationHeld
}

func (s *pollerSale) pollAgain(buyer int, advice time.Duration) {
	switch own := s.slowness[buyer]; {
	case own == nil:
		s.pollAfter(buyer, advice)
	case s.uneven:
		s.pollAfter(buyer, s.gap-time.Duration(own.Int64N(int64(s.gap/2))))
	default:
		s.pollAfter(buyer, s.gap)
	}
}

// pacedShare returns the admissions of a paced door in its first minutes, divided by those of an unpaced one.
func pacedShare(t *testing.T, p pollers) float64 {
	admissions := func(paced bool) float64 {
		s := newPollerSale(t, p, paced)
		s.pass(min(8*time.Minute, 10*p.gap+time.Minute), false)
		return float64(len(s.admitted))
	}
	return admissions(true) / admissions(false)
}

func TestSlowPollersAreAdmittedAtTheRate(t *testing.T) {
	var crowds []pollers
	for _, gap := range []time.Duration{time.Second, 5 * time.Second, 20 * time.Second, time.Minute} {
		for _, rate := range []int{1, 2, 5} {
			for _, share := range []float64{0, 0.2, 0.6, 1} {
				crowds = append(crowds, pollers{rate: rate, slow: share, gap: gap}, pollers{rate: rate, slow: share, gap: gap, uneven: true})
			}
		}
		crowds = append(crowds, pollers{rate: 50, slow: 1, gap: gap, uneven: true})
	}
	if !slow.Enabled() {
		crowds = slices.DeleteFunc(crowds, func(p pollers) bool { return p.rate != 1 || p.slow < 0.6 })
	}
	lowest := 1.0
	for _, p := range crowds {
		share := pacedShare(t, p)
		lowest = min(lowest, share)
		if share < 0.95 {
			t.Errorf("%+v: %.3f of an unpaced door's admissions, want 0.95", p, share)
		}
	}
	t.Logf("%d crowds get at least %.3f of an unpaced door's admissions", len(crowds), lowest)
}

// The first claims of each batch use up the burst, and the others wait for a later batch. That delay must not add up.
func TestBuyersWhoPollTogetherAreAdmittedAtTheRate(t *testing.T) {
	for _, gap := range []time.Duration{5 * time.Second, 20 * time.Second, time.Minute} {
		s := newPollerSale(t, pollers{rate: 5, slow: 1, gap: gap, together: true}, true)
		s.pass(3*time.Minute, false)
		before := len(s.admitted)
		s.pass(4*time.Minute, false)
		if got, allowed := len(s.admitted)-before, 5*4*60; float64(got) < 0.95*float64(allowed) {
			t.Errorf("every %v: %d admissions, and the rate allows %d", gap, got, allowed)
		}
	}
}

func TestAnOutageEndsWithoutABurstOfSlowPollers(t *testing.T) {
	outages := []time.Duration{5 * time.Second, 20 * time.Second, 2 * time.Minute}
	if !slow.Enabled() {
		outages = outages[1:2]
	}
	for _, gap := range []time.Duration{5 * time.Second, 20 * time.Second, time.Minute} {
		for _, share := range []float64{0.6, 1} {
			for _, outage := range outages {
				s := newPollerSale(t, pollers{rate: 5, slow: share, gap: gap}, true)
				s.pass(2*time.Minute, false)
				s.pass(outage, true)
				s.pass(3*time.Minute, false)
				// Without an outage, such crowds reach 38. An unpaced door reaches 126.
				if peak := peakOf(s.admitted); peak > 45 {
					t.Errorf("%+v, down for %v: %d admissions in 5 s, want at most 45", s.pollers, outage, peak)
				}
			}
		}
	}
}

func TestLiftingTheRateAdmitsDeferredClaims(t *testing.T) {
	s := newPollerSale(t, pollers{rate: 5, gap: time.Minute}, true)
	s.pass(20*time.Second, true)
	s.pass(5*time.Second, false)
	s.play("op sets door rate=0")
	s.pass(time.Minute, false)
	if v := s.door(); v.Waiting+v.Offered != 0 || len(s.admitted) != len(s.slowness) {
		t.Errorf("%d of %d were admitted: %+v", len(s.admitted), len(s.slowness), v)
	}
}
