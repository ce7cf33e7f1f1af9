package rehearse

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/history"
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
	out := Outcome{Resumable: true, counts: counts{Grants: 30, Outside: 20}}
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
