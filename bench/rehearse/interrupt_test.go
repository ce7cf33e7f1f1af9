package rehearse

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/faults/history"
	"github.com/ticketing-go/ticketing/bench/load"
)

// The drill ends while the reply to a release is unread. Another grant of the key is a violation only if it came before that release.
func TestInterruptionDuringARelease(t *testing.T) {
	stage := Stage{Nodes: 1, Server: build(t, daemon.Product)}
	service, err := stage.start(t.Context(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer service.stop()
	for key, c := range map[string]struct {
		afterRelease time.Duration
		violations   int
	}{"handoff": {time.Nanosecond, 0}, "overlap": {-time.Nanosecond, 1}} {
		o := DrillDefaults()
		o.Buyers, o.Sections, o.Conns, o.Hold, o.Die, o.Lease = 1, 1, 1, 0, 0, time.Minute
		monitor := history.NewMonitor(0, history.DefaultLimits())
		crowd, err := load.NewCrowd(service.target, 1, 1, []string{key}, monitor)
		if err != nil {
			t.Fatal(err)
		}
		defer crowd.Close()
		b := newBuyers(&o, crowd, rand.New(rand.NewPCG(1, 1)))
		crowd.Play(b)
		for b.counts.Grants == 0 && b.Now() < time.Minute {
			if err := b.Step(10 * time.Millisecond); err != nil {
				t.Fatal(err)
			}
		}
		if b.each[0].state != leaving {
			t.Fatal("no release is pending")
		}
		granted := b.Sent(0) + c.afterRelease
		monitor.Add(history.Op{Kind: history.Acquire, Outcome: history.Granted, Key: key, Token: b.Token(0) + 1, Lease: o.Lease, Return: granted})
		if broken := b.outcome(service, monitor).Broken; len(broken) != c.violations {
			t.Errorf("%s: want %d violations, got %q", key, c.violations, broken)
		}
	}
}
