package history

import (
	"testing"
	"time"
)

func TestALeaseIsCheckedFromItsReply(t *testing.T) {
	const s = time.Second
	for name, c := range map[string]struct {
		rivalAt time.Duration
		stalls  []Window
		short   bool
	}{
		"within the bound":        {rivalAt: 17 * s},
		"counted from the stall":  {rivalAt: 10 * s, short: true},
		"just beyond the bound":   {rivalAt: 16 * s, short: true},
		"the reply was read late": {rivalAt: 10 * s, stalls: []Window{{0, 8 * s}}},
	} {
		h := &History{Stalls: c.stalls, Ops: []Op{
			{Kind: Acquire, Key: "k", Outcome: Granted, Token: 1, Lease: 10 * s, Return: 8 * s},
			{Kind: Acquire, Key: "k", Outcome: Granted, Token: 2, Lease: 10 * s, Call: 8 * s, Return: c.rivalAt},
		}}
		var r Report
		r.CheckFromReply(h, DefaultLimits(), func(string) bool { return true })
		if r.Has(ShortFromReply) != c.short {
			t.Errorf("%s: got %v", name, r.Violations)
		}
	}
}

func TestNoLeaseRunsInAnOutage(t *testing.T) {
	for outage, lost := range map[Window]bool{
		{time.Second, 100 * time.Second}:      true,
		{time.Second, 50 * time.Second}:       false,
		{59 * time.Second, 119 * time.Second}: false,
	} {
		s := &saleScript{carts: map[uint64]*Cart{}}
		s.cart(1, 1, "a")
		s.Outages = []Window{outage}
		s.now = 2 * time.Minute
		s.ask(Renew, 1, Ended).Cause = ByExpiry
		if r := Check(&s.History, DefaultLimits()); r.Has(ReservationLost) != lost {
			t.Errorf("outage %v: got %v", outage, r.Violations)
		}
	}
}
