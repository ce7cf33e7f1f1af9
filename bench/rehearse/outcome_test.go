package rehearse

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/load"
)

// checkCounts checks that the progress and the report of a finished drill count the same buyers.
func checkCounts(t *testing.T, said string, out *Outcome) {
	t.Helper()
	served := grouped(out.Served)
	for _, want := range []string{
		fmt.Sprintf(" s  %s of %s served  in the server 0  unsent 0 ", served, grouped(out.Buyers)),
		fmt.Sprintf("Passed: %s buyers were served", served),
		fmt.Sprintf("%s of %s served: %s got a seat, and %s found none", served, grouped(out.Buyers), grouped(out.Sold), grouped(out.TurnedAway)),
		"\n  all queued         after ",
		"\n  generator lag ",
	} {
		if !strings.Contains(said, want) {
			t.Errorf("%q is missing from:\n%s", want, said)
		}
	}
	if out.Served != out.Sold+out.TurnedAway {
		t.Errorf("%d served, but %d sold and %d turned away", out.Served, out.Sold, out.TurnedAway)
	}
	if out.AllQueued == nil || *out.AllQueued < out.LastDue || *out.AllQueued > out.Seconds*1e3 {
		t.Errorf("all were queued outside the run:\n%s", said)
	}
	for _, s := range out.Samples {
		if s.InServer < 0 || s.Unsent < 0 || s.InServer+s.Unsent > s.Waiting {
			t.Errorf("impossible sample: %+v", s)
		}
	}
}

func TestLateGeneratorWarnsAndPasses(t *testing.T) {
	crowd, err := load.NewCrowd(load.Target{}, 0, 1, []string{"key"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = crowd.Close() }()
	o := sale(t)
	o.Buyers, o.Arrive = 3, Burst
	b := newBuyers(&o, crowd, rand.New(rand.NewPCG(1, 1)))
	if s := b.sample(time.Second); s.Unsent != 3 || s.InServer != 0 {
		t.Errorf("three buyers are due and none was sent: %+v", s)
	}
	monitor := history.NewMonitor(0, history.DefaultLimits())
	if out := b.outcome(&running{}, monitor); out.Warning != "" || out.AllQueued != nil {
		t.Errorf("before the first buyer: %s", out.Text())
	}

	crowd.Play(b)
	crowd.Later(-time.Minute, o.Buyers+1) // the end of a pause
	if err := crowd.Step(0); err != nil {
		t.Fatal(err)
	}
	out := b.outcome(&running{}, monitor)
	out.err(nil)
	second := strings.Split(strings.TrimSpace(out.Text()), "\n")[1]
	if !out.Passed || out.Behind < 60e3 || !strings.Contains(second, "behind. The wait times include that") {
		t.Error(out.Text())
	}
	if err := writeReport(o.Output.Report, out.page()); err != nil {
		t.Fatal(err)
	}
	if page, _ := os.ReadFile(o.Output.Report); !strings.Contains(string(page), `<p id="warning">The load generator fell`) {
		t.Error("the page has no warning")
	}
}

func TestVerdictAccountsForEveryBuyer(t *testing.T) {
	for want, out := range map[string]Outcome{
		"Passed: 978 buyers were served in 2.0 s, 800 seats of 800 were sold, and no key ever had two holders. " +
			"The other 22 buyers were made to crash while holding a lock.": {Buyers: 1000, Served: 978, Died: 22, Stock: 800, Sold: 800},
		"Passed: 1 buyer was served in 2.0 s, 1 seat of 5 was sold, and no key ever had two holders. " +
			"The other 1 buyer was made to crash while holding a lock.": {Buyers: 2, Served: 1, Died: 1, Stock: 5, Sold: 1},
		"Passed: 2 buyers were served in 2.0 s, 2 seats of 5 were sold, and no key ever had two holders.": {Buyers: 2, Served: 2, Stock: 5, Sold: 2},
	} {
		out.Seconds, out.waits = 2, load.NewHistogram()
		out.err(nil)
		page := out.page()
		if page.Verdict != want {
			t.Errorf("got %q, want %q", page.Verdict, want)
		}
		crashed := figure{"Buyers crashed", grouped(out.Died), "on purpose"}
		if slices.Contains(page.Figures, crashed) != (out.Died > 0) {
			t.Errorf("%d crashed, and the figures are %v", out.Died, page.Figures)
		}
	}
}

func TestViolationsAreCountedBeyondThoseListed(t *testing.T) {
	crowd, err := load.NewCrowd(load.Target{}, 0, 1, []string{"key"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = crowd.Close() }()
	monitor := history.NewMonitor(0, history.DefaultLimits())
	for range 250 {
		monitor.Stray("a reply")
	}
	o := sale(t)
	out := newBuyers(&o, crowd, rand.New(rand.NewPCG(1, 1))).outcome(&running{}, monitor)
	out.err(nil)
	if text := out.Text(); !strings.Contains(text, "violations: 250.") || !strings.Contains(text, "… and 240 more") {
		t.Error(text)
	}
	if err := writeReport(o.Output.Report, out.page()); err != nil {
		t.Fatal(err)
	}
	if page, _ := os.ReadFile(o.Output.Report); !strings.Contains(string(page), "… and 150 more") {
		t.Error("the page does not say that its list of 100 is incomplete")
	}
}

func TestOneBuyerIsSingular(t *testing.T) {
	lock := Outcome{Buyers: 1, Busy: 1, Outside: 1, overtake: 1}
	lock.err(context.Canceled)
	room := RoomOutcome{Joined: 1, Due: 1, Admitted: 1, Overtakings: new(1), Shop: &ShopCount{Loaded: 1, Requests: new(1), FromWaiting: new(0)}}
	room.judge(nil)
	said := fmt.Sprint(lock.Text(), room.Text(), room.page().Figures)
	if found := regexp.MustCompile(`\b1 (admitted )?(buyers|buyer were|requests|times)`).FindString(said); found != "" {
		t.Errorf("%q in:\n%s", found, said)
	}
}

func TestUnsoldSeatsAreExplained(t *testing.T) {
	out := Outcome{Passed: true, Stock: 4000, Sold: 3993, TurnedAway: 1007, Sections: 64, OpenSections: 2}
	if got := out.seats(); !strings.Contains(got, "7 unsold in 2 of 64 sections, because each buyer tries only one section") {
		t.Error(got)
	}
	out.Passed = false // buyers may still have been waiting for those seats
	if got := out.seats(); got != "3,993 sold of 4,000" {
		t.Error(got)
	}
	out.Passed, out.Sold = true, out.Stock
	if got := out.seats(); got != "4,000 sold of 4,000" {
		t.Error(got)
	}
}

func TestSecondsHaveNoExponent(t *testing.T) {
	if got := seconds(999.7); got != "1.0 s" {
		t.Error(got)
	}
}

func TestOrderLeavesOutTheWaitOutside(t *testing.T) {
	out := Outcome{Resumable: true, Grants: 30, Outside: 20}
	if got := out.order(); got != "FIFO checked for all 30 grants, from when each buyer was in the server" {
		t.Error(got)
	}
}

func TestDefaultSeedIsExactAsAFloat(t *testing.T) {
	for range 100 {
		if seed := DrillDefaults().Seed; uint64(float64(seed)) != seed {
			t.Fatal(seed)
		}
	}
}
