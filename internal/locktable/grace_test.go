package locktable_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// newInGrace is newAlone with a grace.
func newInGrace(grace time.Duration) *alone {
	a := &alone{}
	a.real = real{Table: locktable.New(large, 1, a), direct: true}
	a.Commit(0, a.Begin(0, locktable.Proposer{Stint: 1}, locktable.StartTerms{Grace: grace}))
	return a
}

// Those who have waited for the end of a grace are woken a part at a time, while others come and go and records are refused. Nobody
// sleeps on.
func TestAllWakeAfterAGrace(t *testing.T) {
	const grace = time.Minute
	keys := names(800)
	for seed := range runs(40) {
		r := rand.New(rand.NewPCG(seed, 1))
		a := newInGrace(grace)
		join := func(now time.Duration) {
			i := r.IntN(len(keys))
			acq := lease(session(0, r.IntN(20), 1), keys[i], time.Hour)
			if acq.Flags = locktable.Placed; r.IntN(3) == 0 && i > 0 {
				acq.Keys = append(append(locktable.KeySet(nil), keys[r.IntN(i)]...), keys[i]...)
			}
			a.Acquire(now, acq)
		}
		for range 2 * len(keys) {
			join(0)
		}
		for range 60 {
			switch r.IntN(6) {
			case 0:
				a.Tick(grace)
			case 1:
				a.Leave(grace, session(0, r.IntN(20), 1), false)
			case 2:
				token := locktable.Token(1 + r.IntN(int(a.NextToken())))
				a.Release(grace, &locktable.Release{Session: session(0, 20, 1), Token: token, Keys: keys[r.IntN(len(keys))]})
			case 3:
				if p, ok := a.Propose(grace); ok {
					a.Refuse(grace, p.by, p.seq)
				}
			case 4:
				commitAll(a, grace)
			default:
				join(grace)
			}
			if err := a.Check(); err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
		}
		for at, ok := a.Deadline(); ok && at <= grace; at, ok = a.Deadline() {
			a.Tick(grace)
			commitAll(a, grace)
		}
		if err := a.Check(); err != nil {
			t.Fatalf("seed %d, at the end: %v", seed, err)
		}
	}
}
