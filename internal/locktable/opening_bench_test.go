package locktable_test

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// BenchmarkFirstAdmission plays one draw per iteration in virtual time. It reports the second of the
// first admission, and the admissions of the first minute.
func BenchmarkFirstAdmission(b *testing.B) {
	const buyers = 100_000
	var firsts, admitted []int
	for seed := uint64(1); b.Loop(); seed++ {
		c := newOpeningCrowd(buyers, "shuffle=on")
		c.random = rand.New(rand.NewPCG(seed, 0))
		for i := range c.pages {
			c.pollAfter(i, c.restOfPause(c.hint(i)))
		}
		countdown := c.pass(10).admissions // its last instant is the opening
		admissions := c.pass(60).admissions
		admissions[0] += total(countdown)
		first := slices.IndexFunc(admissions, func(n int) bool { return n > 0 })
		if first < 0 {
			b.Fatalf("seed %d: nobody entered in the first minute", seed)
		}
		firsts = append(firsts, first+1)
		admitted = append(admitted, total(admissions))
	}
	logRange(b, "first admission, s", firsts)
	logRange(b, "admissions in the first minute", admitted)
}

func logRange(b *testing.B, name string, values []int) {
	b.Helper()
	slices.Sort(values)
	b.Logf("%s: %d (%d–%d)", name, values[len(values)/2], values[0], values[len(values)-1])
}
