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

type buyerKind int

const (
	attentive   buyerKind = iota // follows the advice
	leaves                       // stops polling
	hidesTab                     // polls once a minute
	sleeps                       // stops once, for 1 to 4 minutes
	pollsRarely                  // every 2 minutes
)

// crowdBuyer is attentive until second from, and then acts as its kind does.
type crowdBuyer struct {
	kind         buyerKind
	from, next   int
	inside, done bool
	promised     []promisedWait
}

type promisedWait struct {
	at  int
	eta time.Duration
}

// crowdRun is a waiting room in steps of a second, in which a visit takes 30 to 90 s.
type crowdRun struct {
	*saleTable
	random         *rand.Rand
	admitted, lost int // admitted: in minutes 2 to 7; lost: hidden tabs and sleepers that found their reservation gone
	etaRatios      []float64
}

const (
	crowdBuyers    = 2400
	crowdPerSecond = 0.5 // the ideal rate of admissions
)

func runCrowd(seed uint64, byRate bool, shares []float64) *crowdRun {
	c := &crowdRun{saleTable: newSaleTable(roomy), random: rand.New(rand.NewPCG(seed, 1))}
	c.advance(time.Second)
	door := parseSemaphore(strings.Fields("op sets door capacity=30"))
	if byRate {
		door.Capacity, door.Rate = new(500), &locktable.Rate{Grants: 30, Per: time.Minute}
	}
	door.Done = func(_ locktable.SemaphoreView, err error) { must(err == nil, "%v", err) }
	c.SubmitSemaphore(c.now, door)
	c.flush()

	buyers := make([]crowdBuyer, crowdBuyers)
	for i := range buyers {
		b := &buyers[i]
		for dice := c.random.Float64(); dice >= shares[b.kind]; b.kind++ {
			dice -= shares[b.kind]
		}
		b.from = int(c.random.Float64() * float64(i) * (1 - shares[leaves]) / crowdPerSecond)
		v, err := c.request(parseReservation(strings.Fields(buyerID(i) + " puts sem=door queue lease=15m")))
		must(err == nil, "%v", err)
		if v.State == locktable.ReservationHeld {
			c.admit(0, b)
		}
	}
	for second := range 1200 {
		for i := range buyers {
			c.act(second, i, &buyers[i])
		}
		c.run(time.Second)
	}
	return c
}

func (c *crowdRun) act(second, i int, b *crowdBuyer) {
	kind := attentive
	if second >= b.from {
		kind = b.kind
	}
	if b.done || second < b.next {
		return
	}
	if b.inside {
		c.play(buyerID(i) + " deletes")
	}
	if b.inside || kind == leaves {
		b.done = true
		return
	}
	v, err := c.request(&locktable.ReservationRequest{Op: locktable.WaitReservation, Client: "-", ID: buyerID(i)})
	switch {
	case err != nil:
		must(b.kind != attentive, "an attentive buyer got %v", err)
		b.done = true
		if b.kind != pollsRarely {
			c.lost++
		}
	case v.State == locktable.ReservationHeld:
		c.admit(second, b)
	default:
		b.promised = append(b.promised, promisedWait{second, v.ETA})
		b.next = second + []int{int(v.PollAfter.Seconds()), 0, 60, 60 + c.random.IntN(181), 120}[kind]
		if kind == sleeps {
			b.from = 1 << 30
		}
	}
}

func (c *crowdRun) admit(second int, b *crowdBuyer) {
	b.inside, b.next = true, second+30+c.random.IntN(61)
	if second >= 120 && second < 420 {
		c.admitted++
	}
	for _, p := range b.promised {
		if b.kind == attentive && p.eta > 0 {
			c.etaRatios = append(c.etaRatios, p.eta.Seconds()/float64(second-p.at))
		}
	}
}

// measureCrowds combines several crowds, because one admits only about 150 buyers in the measured time.
func measureCrowds(byRate bool, shares []float64) (admissions, medianETA float64, lost int) {
	const crowds = 4
	var ratios []float64
	for seed := range uint64(crowds) {
		c := runCrowd(seed, byRate, shares)
		admissions += float64(c.admitted) / 300 / crowdPerSecond / crowds
		ratios = append(ratios, c.etaRatios...)
		lost += c.lost
	}
	slices.Sort(ratios)
	return admissions, ratios[len(ratios)/2], lost
}

func TestAbsentBuyersCostLittleAndKeepTheirPlace(t *testing.T) {
	for _, tc := range []struct {
		name               string
		shares             []float64 // by buyerKind
		byCapacity, byRate float64   // least admissions, as a share of the ideal
	}{
		{"70% leave", []float64{0.3, 0.7}, 0.9, 0.9},
		{"20% poll rarely", []float64{0.8, 0, 0, 0, 0.2}, 0.9, 0.9},
		{"mixed", []float64{0.3, 0.4, 0.2, 0.1}, 0.8, 0.95},
	} {
		for _, byRate := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, by rate %v", tc.name, byRate), func(t *testing.T) {
				if tc.name != "mixed" || !byRate {
					slow.Test(t)
				}
				want := tc.byCapacity
				if byRate {
					want = tc.byRate
				}
				share, eta, lost := measureCrowds(byRate, tc.shares)
				t.Logf("admissions %.2f of the ideal, median eta %.2f of the wait", share, eta)
				if share < want || eta < 0.8 || eta > 1.25 || lost > 0 {
					t.Errorf("want at least %.2f and an eta of 0.8 to 1.25; %d lost their place", want, lost)
				}
			})
		}
	}
}
