package history

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const ms = time.Millisecond

func acquired(session int32, call, ret, lease time.Duration, token uint64) Op {
	return Op{Key: "L", Kind: Acquire, Outcome: Granted, Session: session, Call: call, Return: ret, Lease: lease,
		Token: token, Wait: time.Second}
}

func released(session int32, call, ret time.Duration, token uint64, o Outcome) Op {
	op := Op{Key: "L", Kind: Release, Outcome: o, Session: session, Call: call, Return: ret, Token: token}
	if op.open() {
		op.Gone, op.Return = ret, Never
	}
	return op
}

func TestByHand(t *testing.T) {
	timedOut := func(call, ret, wait, queued time.Duration) Op {
		return Op{Key: "L", Kind: Acquire, Outcome: TimedOut, Session: 9, Call: call, Return: ret, Wait: wait, Queued: queued,
			Lease: time.Second}
	}
	queued := func(op Op, at time.Duration) Op { op.Queued = at; return op }
	other := func(op Op) Op { op.Key = "M"; return op }
	for _, c := range []struct {
		name string
		ops  []Op
		want []Rule // one of these; none: nothing may be found
	}{
		{"two holders", []Op{acquired(0, 0, 10*ms, time.Second, 1), acquired(1, 20*ms, 30*ms, time.Second, 2)},
			[]Rule{DoubleHolder, Linearizable}},
		{"expired, then granted", []Op{acquired(0, 0, 10*ms, 15*ms, 1), acquired(1, 20*ms, 30*ms, time.Second, 2)}, nil},
		{"released, then granted", []Op{acquired(0, 0, 10*ms, time.Second, 1), released(0, 12*ms, 14*ms, 1, Released),
			acquired(1, 20*ms, 30*ms, time.Second, 2)}, nil},
		{"release of unknown outcome, then granted", []Op{acquired(0, 0, 10*ms, time.Second, 1),
			released(0, 12*ms, 14*ms, 1, Unknown), acquired(1, 20*ms, 30*ms, time.Second, 2)}, nil},
		{"release of unknown outcome, then N", []Op{acquired(0, 0, 10*ms, time.Second, 1),
			released(0, 12*ms, 14*ms, 1, Unknown), released(0, 20*ms, 21*ms, 1, NotHeld)}, nil},
		{"N without a cause", []Op{acquired(0, 0, 10*ms, time.Second, 1), released(0, 20*ms, 21*ms, 1, NotHeld)},
			[]Rule{HoldLost}},
		{"released twice", []Op{acquired(0, 0, 10*ms, time.Second, 1), released(0, 20*ms, 21*ms, 1, Released),
			released(1, 30*ms, 31*ms, 1, Released)}, []Rule{StaleReleased}},
		{"token on two keys", []Op{acquired(0, 0, 10*ms, 15*ms, 7), other(acquired(1, 5*ms, 30*ms, time.Second, 7))},
			[]Rule{TokenReused}},
		{"token fell on another key", []Op{acquired(0, 0, 10*ms, 15*ms, 7), other(acquired(1, 20*ms, 30*ms, time.Second, 6))},
			[]Rule{TokenFell}},
		{"token of a waiter below one that was answered before its key came free", []Op{acquired(0, 0, 10*ms, time.Second, 1),
			released(0, 500*ms, 505*ms, 1, Released), acquired(1, 5*ms, 510*ms, time.Second, 2),
			other(acquired(2, 100*ms, 110*ms, time.Second, 3))}, []Rule{TokenFell}},
		{"token of a waiter below one that was answered later", []Op{acquired(0, 0, 10*ms, time.Second, 1),
			released(0, 500*ms, 505*ms, 1, Released), acquired(1, 5*ms, 510*ms, time.Second, 2),
			other(acquired(2, 100*ms, 505*ms, time.Second, 3))}, nil},
		{"tokens of overlapping acquires in either order", []Op{acquired(0, 0, 10*ms, 15*ms, 7),
			other(acquired(1, 5*ms, 30*ms, time.Second, 6))}, nil},
		{"idle after a release", []Op{acquired(0, 0, 10*ms, time.Second, 1), released(0, 20*ms, 21*ms, 1, Released),
			queued(acquired(1, 5*ms, 130*ms, time.Second, 2), 6*ms)}, []Rule{Idle}},
		{"handed over in time", []Op{acquired(0, 0, 10*ms, time.Second, 1), released(0, 20*ms, 21*ms, 1, Released),
			queued(acquired(1, 5*ms, 110*ms, time.Second, 2), 6*ms)}, nil},
		{"waiter not known to be queued", []Op{acquired(0, 0, 10*ms, time.Second, 1), released(0, 20*ms, 21*ms, 1, Released),
			acquired(1, 5*ms, 200*ms, time.Second, 2)}, nil},
		{"lease ended late", []Op{acquired(0, 0, 10*ms, time.Second, 1),
			queued(acquired(1, 5*ms, 1120*ms, time.Second, 2), 6*ms)}, []Rule{LateExpiry}},
		{"lease ended in time", []Op{acquired(0, 0, 10*ms, time.Second, 1),
			queued(acquired(1, 5*ms, 1100*ms, time.Second, 2), 6*ms)}, nil},
		{"lease cut short", []Op{acquired(0, 0, 10*ms, time.Second, 1),
			queued(acquired(1, 5*ms, 999*ms, time.Second, 2), 6*ms)}, []Rule{DoubleHolder}},
		{"overtaken", []Op{acquired(0, 0, 1*ms, 30*ms, 1), queued(acquired(1, 5*ms, 50*ms, 10*ms, 3), 6*ms),
			queued(acquired(2, 7*ms, 40*ms, 8*ms, 2), 8*ms)}, []Rule{OutOfOrder}},
		{"refused while free", []Op{acquired(0, 0, 10*ms, time.Second, 1), released(0, 20*ms, 21*ms, 1, Released),
			timedOut(200*ms, 201*ms, 0, 0)}, []Rule{Causeless}},
		{"refused while held", []Op{acquired(0, 0, 10*ms, time.Second, 1), timedOut(200*ms, 201*ms, 0, 0)}, nil},
		{"timed out early", []Op{acquired(0, 0, 10*ms, 2*time.Second, 1), timedOut(20*ms, 900*ms, time.Second, 0)},
			[]Rule{TooEarly}},
		{"timed out late", []Op{acquired(0, 0, 10*ms, 2*time.Second, 1), timedOut(20*ms, 1100*ms, time.Second, 0)},
			[]Rule{TooLate}},
	} {
		r := Check(&History{Ops: c.ops}, DefaultLimits())
		ok := r.OK() == (c.want == nil)
		for _, rule := range c.want {
			ok = ok && r.Has(rule)
		}
		if !ok {
			t.Errorf("%s: got %v, want %v", c.name, r.Violations, c.want)
		}
	}
}

// An unstable span and a stall excuse what is late in them, and nothing else.
func TestExcuses(t *testing.T) {
	late := []Op{acquired(0, 0, 10*ms, time.Second, 1), released(0, 20*ms, 21*ms, 1, Released),
		acquired(1, 5*ms, 160*ms, time.Second, 2)}
	late[2].Queued = 6 * ms
	for _, c := range []struct {
		name string
		h    History
		ok   bool
	}{
		{"stall", History{Ops: late, Stalls: []Window{{100 * ms, 150 * ms}}}, true},
		{"stall elsewhere", History{Ops: late, Stalls: []Window{{200 * ms, 250 * ms}}}, false},
		{"silence", History{Ops: late, Silences: []Window{{100 * ms, 150 * ms}}}, true},
		{"long silence", History{Ops: late, Silences: []Window{{100 * ms, 700 * ms}}}, false},
		{"long silence of a service that did not run", History{Ops: late, Silences: []Window{{100 * ms, 700 * ms}},
			Stalls: []Window{{200 * ms, 400 * ms}, {450 * ms, 800 * ms}}}, true},
		{"long silence without a leader", History{Ops: late, Silences: []Window{{100 * ms, 700 * ms}},
			Unstable: []Window{{100 * ms, 600 * ms}}}, true},
		{"leader change", History{Ops: late, Unstable: []Window{{50 * ms, 100 * ms}}}, true},
		{"no leader any more", History{Ops: late, Unstable: []Window{{50 * ms, Never}}}, true},
		{"leader change elsewhere", History{Ops: late, Unstable: []Window{{200 * ms, 300 * ms}}}, false},
	} {
		if r := Check(&c.h, DefaultLimits()); r.OK() != c.ok {
			t.Errorf("%s: got %v, want ok %v", c.name, r.Violations, c.ok)
		}
	}
}

// randomHistory makes a short history of one key: that of a correct lock, some answers lost and some changed.
func randomHistory(rnd *rand.Rand) []Op {
	var ops []Op
	var now, end time.Duration
	var token, held uint64
	spread := func() time.Duration { return time.Duration(rnd.IntN(30)) }
	for range 3 + rnd.IntN(9) {
		now += time.Duration(1 + rnd.IntN(20))
		op := Op{Key: "L", Session: int32(len(ops)), Call: max(0, now-spread()), Return: now + spread()}
		if held != 0 && now >= end {
			held = 0
		}
		if rnd.IntN(2) == 0 {
			op.Kind, op.Lease, op.Outcome = Acquire, time.Duration(10+rnd.IntN(60)), TimedOut
			if held == 0 || rnd.IntN(12) == 0 {
				token++
				held, end = token, now+op.Lease
				op.Outcome, op.Token = Granted, token
			}
		} else {
			op.Kind, op.Outcome, op.Token = Release, NotHeld, uint64(rnd.IntN(int(token)+1))
			if rnd.IntN(3) > 0 {
				op.Token = token
			}
			if held != 0 && op.Token == held || rnd.IntN(20) == 0 {
				op.Outcome, held = Released, 0
			}
		}
		switch rnd.IntN(12) {
		case 0, 1:
			op.Outcome, op.Gone, op.Return = Unknown, op.Return, Never
			if op.Kind == Acquire {
				op.Token = 0
			}
		case 2:
			if op.Token > 0 {
				op.Token += uint64(rnd.IntN(3)) - 1
			}
		}
		ops = append(ops, op)
	}
	return ops
}

// The reductions do not change the verdict of the plain model, in which everything takes part and what is unknown may
// take effect at any later time.
func TestReductionsKeepTheVerdict(t *testing.T) {
	seed := seeds.For(t)
	rnd := rand.New(rand.NewPCG(seed, 1))
	counts := map[porcupine.CheckResult]int{}
	cut, histories := 0, 30000
	if !slow.Enabled() {
		histories = 10000
	}
	for range histories {
		ops := randomHistory(rnd)
		k := byKey(ops)[0]
		var plain []step
		for _, op := range k.ops {
			plain = append(plain, step{kind: op.Kind, outcome: op.Outcome, token: op.Token, from: op.Call, to: op.Return,
				lease: op.Lease, op: op})
		}
		want := porcupine.CheckOperationsTimeout(model(), operations(plain), 0)
		got := porcupine.Ok
		steps, impossible := k.steps()
		if impossible != nil {
			got = porcupine.Illegal
		} else {
			for _, s := range segments(steps, 1) {
				cut++
				if porcupine.CheckOperationsTimeout(model(), operations(s), 0) == porcupine.Illegal {
					got = porcupine.Illegal
				}
			}
		}
		counts[want]++
		if got != want {
			for i := range ops {
				t.Logf("%d..%d %v", ops[i].Call, ops[i].Return, &ops[i])
			}
			t.Fatalf("got %v, want %v (nothing left for %v)", got, want, impossible)
		}
	}
	t.Logf("%v, %d segments", counts, cut)
	if counts[porcupine.Ok] < 1000 || counts[porcupine.Illegal] < 1000 {
		t.Errorf("verdicts %v: the generator is lopsided", counts)
	}
}

// A change of leader that nobody caused is seen in the grants, and in what a leader answers that loses its lead.
func TestChanges(t *testing.T) {
	at := func(ret time.Duration, node int32, o Outcome) Op {
		return Op{Key: "L", Kind: Acquire, Outcome: o, Call: ret - ms, Return: ret, Node: node, Token: uint64(ret), Lease: ms}
	}
	h := History{Ops: []Op{at(1000*ms, 1, Granted), at(2500*ms, 2, Granted), at(2000*ms, 1, Granted), at(3000*ms, 2, Granted),
		at(4000*ms, 2, Busy), at(5000*ms, 2, Granted), at(6000*ms, 2, Granted), at(8000*ms, 2, Granted), at(9000*ms, 2, Granted)}}
	h.Ops[7].Stood = []Stand{{Window: Window{5500 * ms, 6500 * ms}}, {Window: Window{7000 * ms, 8000 * ms}}} // no answer at first
	want := []Window{{1900 * ms, 2600 * ms}, {2900 * ms, 5100 * ms}, {5900 * ms, 8100 * ms}}
	if got := h.Changes(100 * ms); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

// An acquire that was queued at a leader as it lost its lead may have been granted unseen: the key is not idle then.
func TestUnseenGrantExcuses(t *testing.T) {
	unseen := Op{Key: "L", Kind: Acquire, Outcome: Unknown, Session: 2, Call: 20 * ms, Return: Never, Gone: 1100 * ms,
		Wait: 3 * time.Second, Lease: 3 * time.Second}
	waiter := acquired(1, 1500*ms, 4400*ms, time.Second, 3)
	waiter.Queued = 1501 * ms
	h := History{Ops: []Op{acquired(0, 0, 10*ms, time.Second, 1), unseen, waiter}, Unstable: []Window{{1000 * ms, 1400 * ms}}}
	if r := Check(&h, DefaultLimits()); !r.OK() {
		t.Errorf("got %v, want nothing", r.Violations)
	}
	h.Ops = []Op{h.Ops[0], waiter}
	if r := Check(&h, DefaultLimits()); !r.Has(LateExpiry) {
		t.Errorf("without the unseen acquire: got %v, want %v", r.Violations, LateExpiry)
	}
}

// A hold that nobody was told of ends with its lease, and excuses nothing after it.
func TestUnseenGrantEnds(t *testing.T) {
	unseen := Op{Key: "L", Kind: Acquire, Outcome: Unknown, Session: 2, Call: 20 * ms, Return: Never, Gone: 1100 * ms,
		Wait: 3 * time.Second, Lease: 3 * time.Second}
	waiter := Op{Key: "L", Kind: Acquire, Outcome: TimedOut, Session: 1, Call: 1500 * ms, Return: 61450 * ms,
		Queued: 1501 * ms, Wait: 60 * time.Second, Lease: time.Second}
	h := History{Ops: []Op{acquired(0, 0, 10*ms, time.Second, 1), released(0, 900*ms, 901*ms, 1, Released), unseen, waiter},
		Unstable: []Window{{1000 * ms, 1400 * ms}}}
	if r := Check(&h, DefaultLimits()); !r.Has(Idle) {
		t.Errorf("a minute without a holder: got %v, want %v", r.Violations, Idle)
	}
	// It may have been granted as late as 2.1 s, and have held until 5.1 s.
	waiter.Outcome, waiter.Token, waiter.Return = Granted, 3, 5150*ms
	h.Ops[3] = waiter
	if r := Check(&h, DefaultLimits()); !r.OK() {
		t.Errorf("granted when the unseen hold may have ended: got %v, want nothing", r.Violations)
	}
}

// What was answered R or N before a change of leader holds after it: the key is free for those who come then.
func TestReleaseLostAtAChange(t *testing.T) {
	waiter := acquired(1, 1600*ms, 2800*ms, time.Second, 2)
	waiter.Queued = 1601 * ms
	for _, c := range []struct {
		name string
		rel  Op
	}{
		{"R", released(0, 990*ms, 995*ms, 1, Released)},
		{"N", released(0, 990*ms, 995*ms, 1, NotHeld)},
	} {
		ops := []Op{acquired(0, 0, 10*ms, 2*time.Second, 1), released(0, 980*ms, 985*ms, 1, Unknown), c.rel, waiter}
		h := History{Ops: ops, Unstable: []Window{{990 * ms, 1500 * ms}}}
		if r := Check(&h, DefaultLimits()); !r.Has(Idle) {
			t.Errorf("%s, and yet held after the change: got %v, want %v", c.name, r.Violations, Idle)
		}
		h.Ops[3].Return = 1650 * ms
		if r := Check(&h, DefaultLimits()); !r.OK() {
			t.Errorf("%s, and granted at once after the change: got %v, want nothing", c.name, r.Violations)
		}
	}
}

// A release of unknown outcome may have handed the key to somebody who was never told, though the lease ran on.
func TestUnseenGrantBehindAnUnseenRelease(t *testing.T) {
	unseen := Op{Key: "L", Kind: Acquire, Outcome: Unknown, Session: 2, Call: 20 * ms, Return: Never, Gone: 150 * ms,
		Wait: 3 * time.Second, Lease: 10 * time.Second}
	waiter := acquired(1, 1500*ms, 10500*ms, time.Second, 3)
	waiter.Queued = 1501 * ms
	h := History{Ops: []Op{acquired(0, 0, 10*ms, 4*time.Second, 1), released(0, 100*ms, 150*ms, 1, Unknown), unseen, waiter},
		Unstable: []Window{{90 * ms, 600 * ms}}}
	if r := Check(&h, DefaultLimits()); !r.OK() {
		t.Errorf("got %v, want nothing", r.Violations)
	}
}

// A change of leader puts an answer off, and does not excuse that none comes.
func TestAnswersAfterAChange(t *testing.T) {
	silent := Op{Key: "L", Kind: Acquire, Outcome: Unanswered, Session: 1, Call: 900 * ms, Return: Never, Wait: time.Second,
		Gone: 6900 * ms, Lease: time.Second}
	late := Op{Key: "L", Kind: Acquire, Outcome: TimedOut, Session: 2, Call: 900 * ms, Return: 5000 * ms, Wait: 3 * time.Second,
		Lease: time.Second}
	h := History{Ops: []Op{acquired(0, 0, 10*ms, 10*time.Second, 1), silent, late}, Unstable: []Window{{1000 * ms, 1500 * ms}}}
	if r := Check(&h, DefaultLimits()); !r.Has(Overdue) || !r.Has(TooLate) {
		t.Errorf("got %v, want %v and %v", r.Violations, Overdue, TooLate)
	}
	h.Unstable = []Window{{1000 * ms, 1500 * ms}, {2000 * ms, 5500 * ms}}
	if r := Check(&h, DefaultLimits()); !r.OK() {
		t.Errorf("with a change when they were due: got %v, want nothing", r.Violations)
	}
}

// What is sent to a leader that stands still, or just before, is read when it goes on, and its wait counts from then.
func TestWaitOfAPausedLeader(t *testing.T) {
	const from, to = 800 * ms, 1500 * ms
	late := Op{Key: "L", Kind: Acquire, Outcome: TimedOut, Session: 1, Wait: 3 * time.Second, Lease: time.Second}
	for _, at := range []struct {
		call, queued, answer time.Duration
		ok                   bool
	}{
		{from + 100*ms, 0, to + 2900*ms, true},
		{from + 100*ms, 0, to + 3100*ms, false},
		{from + 100*ms, to + 1*ms, to + 2900*ms, true},
		{from - 1*ms, to + 1*ms, to + 2900*ms, true},
		{from - 1*ms, to + 1*ms, to + 3100*ms, false},
		{from - 2*ms, from - 1*ms, to + 2900*ms, false}, // it had been read
	} {
		late.Call, late.Queued, late.Return = at.call, at.queued, at.answer
		ops := []Op{acquired(0, 0, 10*ms, 10*time.Second, 1), late}
		pause := []Window{{from, to}}
		for _, h := range []History{{Ops: ops, Unstable: pause}, {Ops: ops, Stalls: pause}} {
			if r := Check(&h, DefaultLimits()); r.OK() != at.ok {
				t.Errorf("called at %v and answered at %v, unstable %v, stalls %v: got %v, want ok=%v", at.call, at.answer, h.Unstable, h.Stalls, r.Violations, at.ok)
			}
		}
	}
}

// Two holders of a key are called that, and not an order of tokens that follows from it.
func TestTwoHoldersAreNoTokenThatFell(t *testing.T) {
	m := acquired(2, 100*ms, 110*ms, time.Second, 3)
	m.Key = "M"
	h := History{Ops: []Op{acquired(0, 0, 10*ms, time.Second, 1), acquired(1, 20*ms, 30*ms, time.Second, 2), m}}
	if r := Check(&h, DefaultLimits()); !r.Has(DoubleHolder) || r.Has(TokenFell) {
		t.Errorf("got %v, want %v alone", r.Violations, DoubleHolder)
	}
}
