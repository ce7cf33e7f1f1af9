package locktable

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

func (l *reservationList) members() (all []ranked) {
	for rank, r := range l.from(0) {
		all = append(all, ranked{rank, r})
	}
	return all
}

func TestReservationListMatchesASortedSlice(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	order := func(a, b ranked) int { return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.r.serial, b.r.serial)) }
	var list reservationList
	var want []ranked
	for step := uint64(1); step < 8000 || len(want) > 0; step++ {
		if grow := (random.IntN(4) > 0) == (step < 8000); grow || len(want) == 0 {
			m := ranked{[]uint64{step, random.Uint64N(2000)}[step%2], &reservation{serial: step}}
			i, _ := slices.BinarySearchFunc(want, m, order)
			want = slices.Insert(want, i, m)
			list.insert(m.rank, m.r)
		} else {
			i := random.IntN(len(want))
			list.remove(want[i].rank, want[i].r)
			want = slices.Delete(want, i, i+1)
		}
		rank := random.Uint64N(step)
		below, _ := slices.BinarySearchFunc(want, ranked{rank, &reservation{}}, order)
		wrongCeiling := below < len(want) && list.ceiling(rank) != want[below].r
		if list.size != len(want) || list.below(rank) != below || wrongCeiling {
			t.Fatalf("step %d: %d of %d are below rank %d, want %d of %d", step, list.below(rank), list.size, rank, below, len(want))
		}
		if step%100 == 0 && !slices.Equal(list.members(), want) {
			t.Fatalf("step %d: the members differ", step)
		}
		if len(list.chunks) > 2+4*len(want)/chunkMembers {
			t.Fatalf("step %d: %d chunks for %d members", step, len(list.chunks), len(want))
		}
	}
}
