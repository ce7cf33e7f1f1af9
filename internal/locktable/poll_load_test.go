package locktable_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
	"github.com/ticketing-go/ticketing/internal/visitor"
)

const (
	pageStep       = 100 * time.Millisecond
	stepsPerSecond = int(time.Second / pageStep)
	// mostPolls is what a crowd may ask for per second before its opening, unless its usual load is more.
	mostPolls = 3000
	// meanPause is that of a page far back: a minute, less the mean jitter.
	meanPause = 51 * time.Second
	// noise allows for the chance bunching of polls within one second.
	noise = 1.1
)

// pageCrowd is a crowd of waiting pages in virtual time. They make short polls only: a long one lasts as long as its hint.
type pageCrowd struct {
	*saleTable
	random *rand.Rand
	pages  []simulatedPage
	due    map[int][]int // the pages that poll, by step
	step   int
	down   bool // the gate does not answer
}

type simulatedPage struct {
	id       string
	schedule visitor.Schedule
	ahead    int
	servedAt time.Duration
	admitted bool
	absent   bool
	nextPoll int // the step; any other entry in due is superseded
}

// pageLoad counts by the second.
type pageLoad struct{ polls, admissions []int }

func crowdSizes() []int {
	if !slow.Enabled() {
		return []int{2000, 3999}
	}
	return []int{2000, 3999, 19_000, 60_000, manyKeys}
}

// newPageCrowd has all pages join at once, and poll for the first time within a usual pause.
func newPageCrowd(size int, controls ...string) *pageCrowd {
	c := &pageCrowd{saleTable: newSaleTable(roomy), random: rand.New(rand.NewPCG(1, 1)), pages: make([]simulatedPage, size), due: map[int][]int{}}
	c.idle = "30m"
	c.play(controls...)
	c.crowd(0, size)
	for i := range c.pages {
		c.pages[i].id = buyerID(i)
		c.pollAfter(i, c.restOfPause(c.hint(i)))
	}
	return c
}

// restOfPause returns the time from a random instant to the next poll of a page with that hint.
func (c *pageCrowd) restOfPause(hint time.Duration) time.Duration {
	for {
		rest := time.Duration(c.random.Float64() * float64(hint))
		if rest <= visitor.WithJitter(hint, c.random.Float64()) {
			return rest
		}
	}
}

func (c *pageCrowd) hint(i int) time.Duration {
	place := c.ask(i)
	return c.pages[i].schedule.PauseAfter(place)
}

func (c *pageCrowd) ask(i int) visitor.Place {
	if c.down {
		return visitor.Unreachable
	}
	v, err := c.request(&locktable.ReservationRequest{Op: locktable.WaitReservation, Client: "-", ID: c.pages[i].id})
	if errors.Is(err, locktable.ErrClosed) {
		return visitor.Place{State: "closed", ID: "a", PollAfter: 30}
	}
	must(err == nil, "buyer %d: %v", i, err)
	c.pages[i].ahead, c.pages[i].servedAt = v.Ahead, c.now
	if v.State == locktable.ReservationHeld {
		c.pages[i].admitted = true
		return visitor.Place{State: "admitted"}
	}
	return visitor.Place{State: "waiting", ID: "a", PollAfter: int(v.PollAfter.Seconds())}
}

func (c *pageCrowd) pollAfter(i int, pause time.Duration) {
	if pause > 0 {
		step := c.step + max(int(pause.Round(pageStep)/pageStep), 1)
		c.due[step] = append(c.due[step], i)
		c.pages[i].nextPoll = step
	}
}

func (c *pageCrowd) pass(seconds int) pageLoad {
	load := pageLoad{make([]int, seconds), make([]int, seconds)}
	for n := range seconds * stepsPerSecond {
		c.step++
		c.run(pageStep)
		for _, i := range c.due[c.step] {
			if page := &c.pages[i]; page.absent || page.admitted || page.nextPoll != c.step {
				continue
			}
			pause := c.hint(i)
			load.polls[n/stepsPerSecond]++
			if pause == 0 {
				load.admissions[n/stepsPerSecond]++
			}
			c.pollAfter(i, visitor.WithJitter(pause, c.random.Float64()))
		}
		delete(c.due, c.step)
	}
	return load
}

func (c *pageCrowd) passedOver() uint64 {
	door, _ := c.Semaphore(c.now, "door")
	return door.Funnel.PassedOver + door.MissedOffers
}

// farBackPolls is the usual load per second if the whole crowd is far from the front.
func (c *pageCrowd) farBackPolls() float64 { return float64(len(c.pages)) / meanPause.Seconds() }

func wantPeak(t *testing.T, when string, load pageLoad, most float64) {
	t.Helper()
	peak := slices.Max(load.polls)
	t.Logf("%s: at most %d polls per second", when, peak)
	if float64(peak) > most {
		t.Errorf("%s: %d polls in one second, want at most %.0f", when, peak, most)
	}
}

func total(counts []int) (n int) {
	for _, count := range counts {
		n += count
	}
	return n
}

func TestADrawDoesNotMultiplyThePolls(t *testing.T) {
	const rate, frontPolls = 10, 600 // per second; the latter are those of the buyers who are within ten minutes
	for _, size := range crowdSizes() {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			countdown := 130
			if size == manyKeys { // its hint never changes
				countdown = 10
			}
			c := newPageCrowd(size, fmt.Sprintf("op sets door capacity=50000 rate=%d shuffle=on open-at=%ds", rate, countdown))
			most := max(mostPolls, noise*c.farBackPolls())
			wantPeak(t, "countdown", c.pass(countdown), most)

			ramp := min((size+1999)/2000, 60) // seconds, as the manual says
			wantPeak(t, "opening", c.pass(ramp+1), most+frontPolls)
			after := c.pass(20)
			wantPeak(t, "sale", after, most+frontPolls)
			if admitted := total(after.admissions); admitted < 20*rate*9/10 {
				t.Errorf("%d were admitted in the 20 s that follow %d s after the opening, want about %d", admitted, ramp, 20*rate)
			}
			if c.passedOver() > 0 {
				t.Errorf("%d buyers were passed over", c.passedOver())
			}
		})
	}
}

func TestAQueueThatStandsStillDoesNotMultiplyThePolls(t *testing.T) {
	for name, controls := range map[string][]string{
		"paused without a rate": {"op sets door capacity=50000", "op pauses door"},
		"full of long visits":   {"op sets door capacity=1500"},
	} {
		for _, size := range []int{2000, 19_000} { // those beyond 24,000 places poll once a minute
			t.Run(fmt.Sprint(name, ", ", size), func(t *testing.T) {
				t.Parallel()
				c := newPageCrowd(size, controls...)
				wantPeak(t, name, c.pass(10), mostPolls+noise*c.farBackPolls())
			})
		}
	}
}

func TestAnOutageDoesNotMultiplyThePolls(t *testing.T) {
	for _, size := range crowdSizes() {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			c := newPageCrowd(size, "op sets door capacity=50000 rate=10")
			usual := float64(total(c.pass(5).polls)) / 5
			t.Logf("usually %.0f polls per second", usual)
			var front []int
			for i, page := range c.pages {
				if page.ahead > 50 && page.ahead < 500 { // within a minute
					front = append(front, i)
				}
			}

			c.down = true
			wantPeak(t, "outage", c.pass(60), 2*usual)
			c.down = false
			returnedAt := c.now
			wantPeak(t, "return", c.pass(6), 2*usual)
			for _, i := range front {
				if c.pages[i].servedAt < returnedAt {
					t.Fatalf("buyer %d was near the front, and is not back after 6 s", i)
				}
			}
			wantPeak(t, "recovery", c.pass(30), 2*usual)
		})
	}
}
