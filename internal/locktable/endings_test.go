package locktable

import (
	"math/rand/v2"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// The IDs and serials share few chains, and the ring wraps twice.
func TestEndingsAgreeWithAListOfAll(t *testing.T) {
	random := rand.New(rand.NewPCG(seeds.For(t), 0))
	var m endings
	var all []ending
	latest := map[uint64]int{}
	kept := func(i int) ending {
		if len(all)-i > endingsKept {
			return ending{}
		}
		return all[i]
	}
	for i := range 2*endingsKept + 1000 {
		ids := []uint64{3, 1000, endingsKept}[random.IntN(3)]
		end := ending{idHash: random.Uint64N(ids) | random.Uint64N(3)<<40, serial: uint64(4 * (i + 1)), cause: EndedIdle}
		m.add(end)
		all, latest[end.idHash] = append(all, end), i
		if i > 1000 && i%64 != 0 {
			continue
		}
		at := random.IntN(len(all))
		wanted := all[at]
		if got := m.find(wanted.idHash, wanted.serial); got != kept(at) {
			t.Fatalf("after %d, the serial of %+v finds %+v", i, wanted, got)
		}
		if got := m.find(wanted.idHash, 0); got != kept(latest[wanted.idHash]) {
			t.Fatalf("after %d, the ID of %+v finds %+v", i, wanted, got)
		}
		if got := m.find(wanted.idHash+1, wanted.serial); got != (ending{}) {
			t.Fatalf("after %d, another ID finds %+v", i, got)
		}
	}
}

func BenchmarkAddEnding(b *testing.B) {
	var m endings
	for serial := uint64(1); b.Loop(); serial += 37 {
		m.add(ending{idHash: rand.Uint64(), serial: serial})
	}
}
