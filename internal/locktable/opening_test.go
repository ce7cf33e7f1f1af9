package locktable_test

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const (
	openingRate = 5 // admissions per second
	// winners is how many of the first buyers are judged.
	winners = 100
	// largeCrowd takes 10 s to hear of an opening.
	largeCrowd = 19_000
)

// openingCrowd is a crowd before a door that opens after 10 s, unless its controls say otherwise.
type openingCrowd struct {
	*pageCrowd
	follower *locktable.Table // applies the leader's records; nil unless a failover is prepared
	front    []int            // the first pages, in the order of the queue
	openedAt time.Duration
}

func newOpeningCrowd(size int, controls string) *openingCrowd {
	door := fmt.Sprintf("op sets door capacity=50000 rate=%d open-at=10s %s", openingRate, controls)
	c := &openingCrowd{pageCrowd: newPageCrowd(size, door)}
	listed, err := c.ListReservations(c.now, "door", "waiting", locktable.MaxReservationPage)
	must(err == nil, "list: %v", err)
	for _, r := range listed.Reservations {
		i, _ := strconv.Atoi(r.ID)
		c.front = append(c.front, i)
	}
	return c
}

// reload has every second page at the front poll at once. It marks the opening.
func (c *openingCrowd) reload() {
	c.openedAt = c.now
	for place := 1; place < len(c.front); place += 2 {
		c.pollAfter(c.front[place], pageStep)
	}
}

func (c *openingCrowd) countDown() {
	c.pass(10)
	c.reload()
}

// addFollower starts a member from a snapshot.
func (c *openingCrowd) addFollower() {
	c.follower = locktable.New(roomy, 1, sinkFunc(quiet))
	must(c.follower.Restore(c.now, c.Snapshot(nil)) == nil, "the snapshot does not open")
	c.recorded = func(r *locktable.Record) {
		var received locktable.Record
		must(locktable.DecodeRecord(locktable.AppendRecord(nil, r), &received) == nil, "the record does not decode")
		c.follower.Commit(c.now, &received)
	}
}

// failOver makes the follower the leader.
func (c *openingCrowd) failOver() {
	c.Table = c.follower
	c.recorded = func(*locktable.Record) {}
	c.lead()
}

func (c *openingCrowd) door() locktable.SemaphoreView {
	door, _ := c.Semaphore(c.now, "door")
	return door
}

// admitWinners lets time pass until all winners who are present have entered.
func (c *openingCrowd) admitWinners(t *testing.T) {
	t.Helper()
	waits := func(i int) bool { return !c.pages[i].admitted && !c.pages[i].absent }
	for slices.ContainsFunc(c.front[:winners], waits) {
		c.pass(1)
		if c.door().Stalled || c.now-c.openedAt > 2*time.Minute {
			t.Fatalf("the door is stalled %v after its opening", c.now-c.openedAt)
		}
	}
}

// entry returns how long after the opening the buyer in that place has entered.
func (c *openingCrowd) entry(place int) time.Duration {
	if page := c.pages[c.front[place]]; page.admitted {
		return page.servedAt - c.openedAt
	}
	return locktable.Forever
}

// wantOrder checks that at most three seconds' admissions overtake a winner, and that the sale runs
// at its rate after that delay.
func (c *openingCrowd) wantOrder(t *testing.T, delay time.Duration) {
	t.Helper()
	c.admitWinners(t)
	first, worst := locktable.Forever, 0
	for place := range winners {
		if c.pages[c.front[place]].absent {
			continue
		}
		overtakers := 0
		for behind := place + 1; behind < len(c.front); behind++ {
			if c.entry(behind) < c.entry(place) {
				overtakers++
			}
		}
		first = min(first, c.entry(place))
		worst = max(worst, overtakers)
	}
	last := c.entry(winners - 1)
	t.Logf("first entry after %v, place %d after %v; at most %d overtook one", first, winners, last, worst)
	if worst > 3*openingRate {
		t.Errorf("%d buyers overtook one, want at most %d", worst, 3*openingRate)
	}
	if latest := delay + winners*time.Second/openingRate + time.Second; last > latest {
		t.Errorf("place %d entered after %v, want at most %v", winners, last, latest)
	}
}

func TestAReloadAtTheOpeningGainsNothing(t *testing.T) {
	delays := map[int]time.Duration{2000: 0, 4000: 0, largeCrowd: 8 * time.Second}
	if slow.Enabled() {
		delays[60_000] = 28 * time.Second
		delays[manyKeys] = 58 * time.Second
	}
	for size, delay := range delays {
		for _, shuffle := range []string{"shuffle=off", "shuffle=on"} {
			if size == manyKeys && shuffle == "shuffle=off" { // takes long, and the draw covers it
				continue
			}
			t.Run(fmt.Sprint(size, " ", shuffle), func(t *testing.T) {
				c := newOpeningCrowd(size, shuffle)
				c.countDown()
				c.wantOrder(t, delay)
			})
		}
	}
}

func TestEveryKindOfOpeningKeepsTheOrder(t *testing.T) {
	for name, kind := range map[string]struct {
		controls string
		changes  []string // 10 s apart; the sale starts with the last
		delay    time.Duration
	}{
		"postponed":       {"", []string{"op sets door open-at=20s", "", ""}, 8 * time.Second},
		"brought forward": {"open-at=1h", []string{"op sets door open-at=10s", ""}, 48 * time.Second},
		"opened at once":  {"open-at=1h", []string{"op sets door open-at=now"}, 58 * time.Second},
		"a short pause":   {"open-at=9s", []string{"op pauses door", "op resumes door"}, 7 * time.Second},
		"a long pause":    {"", []string{"op pauses door", "", "op resumes door"}, 0},
		"a closing":       {"", []string{"op closes door", "", "op resumes door"}, 28 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "postponed" && name != "a closing" {
				slow.Test(t)
			}
			c := newOpeningCrowd(largeCrowd, kind.controls)
			for i, change := range kind.changes {
				if i > 0 {
					c.pass(10)
				}
				if change != "" {
					c.play(change)
				}
			}
			c.reload()
			c.wantOrder(t, kind.delay+2*time.Second)
		})
	}
}

func TestAnOpeningKeepsTheOrderThroughAFailover(t *testing.T) {
	for name, run := range map[string]func(*openingCrowd){
		"before": func(c *openingCrowd) {
			c.addFollower()
			c.pass(9)
			c.failOver()
			c.pass(1)
			c.reload()
		},
		"without a leader at the opening": func(c *openingCrowd) {
			c.pass(9)
			c.addFollower()
			c.now += 3 * time.Second // gates hold the polls back
			c.failOver()
			c.reload()
		},
		"after an opening without a time": func(c *openingCrowd) {
			c.addFollower()
			c.pass(1)
			c.play("op sets door open-at=now")
			c.reload()
			c.pass(1)
			c.failOver()
		},
		"after, from a snapshot": func(c *openingCrowd) {
			c.countDown()
			c.pass(1)
			c.addFollower()
			c.failOver()
		},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "before" && name != "after, from a snapshot" {
				slow.Test(t)
			}
			c := newOpeningCrowd(largeCrowd, "shuffle=on")
			run(c)
			c.wantOrder(t, time.Minute)
		})
	}
}

func TestAnAbsentWinnerDelaysTheSaleOnlyUntilTheHintsHaveRunOut(t *testing.T) {
	for size, delay := range map[int]time.Duration{4000: 0, largeCrowd: 8 * time.Second} {
		c := newOpeningCrowd(size, "")
		c.pages[c.front[0]].absent = true
		c.countDown()
		c.SetWallClock(c.now, 0) // stepped back
		c.wantOrder(t, delay)
	}
}

func TestANewLeaderEndsTheWaitWithinAMinuteOfTheOpening(t *testing.T) {
	for opensAt, want := range map[string]time.Duration{"10s": 0, "now": 38 * time.Second} {
		c := newOpeningCrowd(largeCrowd, "")
		c.addFollower()
		c.pass(1)
		c.play("op sets door open-at=" + opensAt)
		c.pass(20)
		c.failOver()
		if left := c.door().Opening; left != want {
			t.Errorf("open-at=%s: the new leader waits for %v, want %v", opensAt, left, want)
		}
	}
}

func TestAWaiterWhoHasHeardEntersAtOnce(t *testing.T) {
	c := newOpeningCrowd(largeCrowd, "")
	var entries []time.Duration
	for i := range 3 {
		c.SubmitReservation(c.now, &locktable.ReservationRequest{
			Op: locktable.WaitReservation, Client: "-", ID: buyerID(i), Park: true,
			Done: func(locktable.Reservation, error) { entries = append(entries, c.now) },
		})
	}
	c.run(11 * time.Second)
	if got := fmt.Sprint(entries); got != "[10s 10.2s 10.4s]" {
		t.Errorf("long polls ended at %s, want them at the rate from the opening on", got)
	}
	if got := c.ask(4).State + " " + c.ask(3).State; got != "waiting admitted" {
		t.Errorf("places 5 and 4 are %s at their first polls", got)
	}
}

func TestEstimatesIncludeTheWaitOfAnOpening(t *testing.T) {
	c := newOpeningCrowd(largeCrowd, "")
	c.run(10 * time.Second)
	v, _ := c.request(&locktable.ReservationRequest{Op: locktable.WaitReservation, Client: "-", ID: buyerID(49)})
	door := c.door()
	if got := fmt.Sprint(door.Opening, v.ETA, door.DrainIn); got != "8s 18s 1h3m28s" {
		t.Errorf("the wait, the estimate of place 50 and that of the last place are %s", got)
	}
}

func TestNoHintOfAnOpeningOutlastsItsWaitersTurn(t *testing.T) {
	c := newOpeningCrowd(largeCrowd, "")
	c.run(11 * time.Second)
	for _, rate := range []int{5, 400, 1000, 2000} {
		c.play(fmt.Sprint("op sets door rate=", rate))
		const ahead = 10_000
		if hint := c.ask(ahead).PollAfter; hint > ahead/rate {
			t.Errorf("at %d per second, the hint is %d s, and the turn can come after %d s", rate, hint, ahead/rate)
		}
	}
}

func TestTheWaitOfAnOpeningDoesNotMultiplyThePolls(t *testing.T) {
	c := newPageCrowd(largeCrowd, "op sets door capacity=50000 open-at=1h")
	c.pages[0].absent = true
	c.play("op sets door open-at=now")
	wantPeak(t, "without a rate", c.pass(57), mostPolls)
}
