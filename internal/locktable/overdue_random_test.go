package locktable

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// lateTable plays random requests on a table that seldom ticks, and checks each reply against the acquires that wait.
type lateTable struct {
	*Table
	t       *testing.T
	random  *rand.Rand
	now     time.Duration
	waits   []*lateWait // that have no final reply
	holders []Release
	owners  uint64
}

type lateWait struct {
	Acquire
	ends time.Duration
}

func (l *lateTable) Reply(r *Reply) {
	i := slices.IndexFunc(l.waits, func(w *lateWait) bool { return w.ID == r.ID })
	if r.Kind == Released {
		return
	}
	if i < 0 {
		l.t.Fatalf("reply %+v has no acquire", r)
	}
	w := l.waits[i]
	switch {
	case r.Kind == Queued:
		w.Place = r.Place
		return
	case r.Kind == Granted && l.now <= w.ends:
		l.wantNobodyAhead(w)
		l.holders = append(l.holders, Release{Session: w.Session, Token: r.Token, Keys: w.Keys})
	case r.Kind != TimedOut || l.now < w.ends:
		l.t.Fatalf("reply %+v at %v to a wait that ends at %v", r, l.now, w.ends)
	}
	l.waits = slices.Delete(l.waits, i, i+1)
}

// wantNobodyAhead fails if granted has overtaken a waiter for one of its keys whose wait is not over. l.waits is in the order of the queues.
func (l *lateTable) wantNobodyAhead(granted *lateWait) {
	names := strings.ReplaceAll(string(granted.Keys), "\x01", "")
	for _, w := range l.waits[:slices.Index(l.waits, granted)] {
		if l.now < w.ends && strings.ContainsAny(string(w.Keys), names) {
			l.t.Fatalf("owner %d overtook owner %d", granted.ID, w.ID)
		}
	}
}

func (l *lateTable) send(w *lateWait) {
	w.Wait = time.Duration(1+l.random.IntN(20)) * time.Second
	w.ends = l.now + w.Wait
	again := w.Acquire
	l.Acquire(l.now, &again)
}

func (l *lateTable) step() {
	switch n := l.random.IntN(100); {
	case n < 45:
		keys := []string{"\x01a", "\x01b", "\x01c", "\x01a\x01b", "\x01b\x01c", "\x01a\x01b\x01c"}
		l.owners++
		w := &lateWait{Acquire: *crowdAcquire(1+n%3, int(l.owners), 0)}
		w.Keys = KeySet(keys[l.random.IntN(len(keys))])
		l.waits = append(l.waits, w)
		l.send(w)
	case n < 55 && len(l.waits) > 0:
		l.send(l.waits[l.random.IntN(len(l.waits))])
	case n < 85 && len(l.holders) > 0:
		r := l.holders[0]
		l.holders = l.holders[1:]
		l.Release(l.now, &r)
	case n < 98:
		l.now += time.Second
	default:
		l.Tick(l.now)
	}
	for r := l.Propose(l.now); r != nil; r = l.Propose(l.now) {
		l.Commit(l.now, r)
	}
}

func TestRandomRequestsBetweenLateTicks(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.For(t), 0))
	stepsWithSkips := 0
	for round := range 40 {
		l := &lateTable{t: t, random: random}
		l.Table = New(Limits{MaxKeys: 99, MaxResumableWaiters: 999, MaxRecords: 8, MaxEntries: 256}, 1, l)
		l.CommitsAtOnce(round%2 == 0)
		l.SetWallClock(0, 24*time.Hour)
		l.Commit(0, l.Begin(0, Proposer{Stint: 1}, StartTerms{}))
		for range 500 {
			l.step()
			if err := l.Check(); err != nil {
				t.Fatal(err)
			}
			if k := l.queued; k != nil && k.waitlist.skipped != nil {
				stepsWithSkips++
			}
		}
		l.now += time.Minute
		for l.Tick(l.now) {
			continue
		}
		if len(l.waits) > 0 {
			t.Fatalf("%d acquires have no reply", len(l.waits))
		}
	}
	if stepsWithSkips < 1000 {
		t.Errorf("only %d steps had skipped waiters", stepsWithSkips)
	}
}
