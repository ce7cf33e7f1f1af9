package history

import (
	"testing"
	"time"
)

// line is a history of one key that is held from 0 to 100 ms, and for which two wait: 1 in front and 2 behind him.
func line(change func(first, second *Op)) *History {
	holder := Op{Kind: Acquire, Key: "k", Owner: 9, Lease: time.Minute, Outcome: Granted, Token: 1, Return: ms, Node: 1}
	release := func(token uint64, at time.Duration) Op {
		return Op{Kind: Release, Key: "k", Token: token, Call: at, Return: at + ms, Outcome: Released, Node: 1}
	}
	join := func(owner uint64, called, granted time.Duration) Op {
		return Op{Kind: Acquire, Key: "k", Owner: owner, Wait: time.Minute, Lease: time.Minute, Outcome: Granted, Token: owner + 1,
			Call: called, Queued: called + ms, Return: granted, Node: 1,
			Stood: []Stand{{Window: Window{called + ms, granted}, Place: 100 + owner, Node: 1}}}
	}
	first, second := join(1, 10*ms, 102*ms), join(2, 20*ms, 112*ms)
	if change != nil {
		change(&first, &second)
	}
	return &History{Ops: []Op{holder, first, second, release(1, 100*ms), release(2, 110*ms), release(3, 120*ms)}}
}

// swapped has the second one granted before the first.
func swapped(first, second *Op) {
	first.Token, second.Token = second.Token, first.Token
	first.Return, second.Return = second.Return, first.Return
	first.Stood[0].To, second.Stood[0].To = first.Return, second.Return
}

func TestPlaces(t *testing.T) {
	for _, c := range []struct {
		name     string
		change   func(first, second *Op)
		want     Rule // "": nothing is wrong
		overtook int
	}{
		{"in order", nil, "", 0},
		{"overtaken while present", swapped, OutOfOrder, 1},
		{"overtaken while away", func(first, second *Op) {
			swapped(first, second)
			first.Stood[0].To = 50 * ms
			first.Stood = append(first.Stood, Stand{Window: Window{105 * ms, first.Return}, Place: 101, Node: 1})
		}, "", 1},
		{"overtaken as the session ended", func(first, second *Op) {
			swapped(first, second)
			first.Stood[0].To, first.Queued = 105*ms, 0
		}, "", 1},
		{"overtaken by the grant of another node", func(first, second *Op) {
			swapped(first, second)
			first.Stood[0].Node = 2
		}, "", 1},
		{"present, and never granted", func(first, second *Op) {
			swapped(first, second)
			first.Outcome, first.Token, second.Token = CalledOff, 0, 2
		}, OutOfOrder, 1},
		{"place forgotten", func(first, second *Op) {
			first.Stood[0].To = 50 * ms
			first.Stood = append(first.Stood, Stand{Window: Window{60 * ms, first.Return}, Place: 103, Node: 2})
		}, PlaceLost, 0},
		{"a new place before those that were told", func(first, second *Op) {
			swapped(first, second)
			second.Stood[0].Place = 100
		}, OutOfOrder, 0},
	} {
		t.Run(c.name, func(t *testing.T) {
			h := line(c.change)
			r := Check(h, DefaultLimits())
			if c.want == "" && !r.OK() || c.want != "" && !r.Has(c.want) {
				t.Errorf("got %v, want %q", r.Violations, c.want)
			}
			if r.Joins != 2 && c.name != "present, and never granted" || r.Overtook != c.overtook {
				t.Errorf("got %d grants of joins of which %d overtook, want 2 and %d", r.Joins, r.Overtook, c.overtook)
			}
		})
	}
}

// An extension that was answered keeps the next one waiting; one of unknown outcome may.
func TestExtensions(t *testing.T) {
	for _, c := range []struct {
		outcome Outcome
		next    time.Duration // when the key was granted again
		want    Rule
	}{
		{Extended, 2510 * ms, ""},
		{Extended, 1010 * ms, DoubleHolder},
		{Unknown, 1010 * ms, ""},
		{Unknown, 2510 * ms, ""},
		{NotHeld, 1010 * ms, HoldLost},
		{Extended, 2900 * ms, LateExpiry},
	} {
		h := &History{Ops: []Op{
			{Kind: Acquire, Key: "k", Owner: 1, Lease: time.Second, Outcome: Granted, Token: 1, Return: ms},
			{Kind: Extend, Key: "k", Token: 1, Lease: 2 * time.Second, Call: 500 * ms, Return: 501 * ms, Outcome: c.outcome},
			{Kind: Acquire, Key: "k", Owner: 2, Wait: time.Minute, Lease: time.Second, Outcome: Granted, Token: 2, Call: 10 * ms,
				Queued: 11 * ms, Return: c.next},
		}}
		if x := &h.Ops[1]; c.outcome == Unknown {
			x.Return, x.Gone = Never, 501*ms
		}
		if r := Check(h, DefaultLimits()); c.want == "" && !r.OK() || c.want != "" && !r.Has(c.want) {
			t.Errorf("extension %v, granted again at %v: got %v, want %q", c.outcome, c.next, r.Violations, c.want)
		}
	}
}
