package locktable

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// check fails the test unless the sizes, bounds and widths below n are right, and returns its depth and the number of leaves.
func (l *reservationList) check(t *testing.T, n *listNode, after listKey) (depth, leaves int) {
	size := len(n.members)
	for _, member := range n.members {
		k := l.key(l.store.at(member))
		if !after.less(k) || n.bound.less(k) {
			t.Fatalf("%v is not between %v and %v", k, after, n.bound)
		}
		after = k
	}
	for i := range n.children {
		child := &n.children[i]
		childDepth, childLeaves := l.check(t, child, after)
		unbalanced := i > 0 && childDepth+1 != depth
		if child.size == 0 || unbalanced || n.bound.less(child.bound) {
			t.Fatalf("child %d has %d members, depth %d and bound %v", i, child.size, childDepth, child.bound)
		}
		depth, leaves, size, after = childDepth+1, leaves+childLeaves, size+child.size, child.bound
	}
	if size != n.size || n.width() > n.fullWidth() {
		t.Fatalf("a node of width %d counts %d of %d members", n.width(), n.size, size)
	}
	return depth, max(leaves, 1)
}

func TestReservationListMatchesASortedSlice(t *testing.T) {
	const growingSteps = 30_000
	for name, lot := range map[string]func(*rand.Rand) uint64{
		"appended": func(*rand.Rand) uint64 { return 0 },
		"mixed":    func(random *rand.Rand) uint64 { return random.Uint64N(2) * random.Uint64N(2000) },
	} {
		t.Run(name, func(t *testing.T) {
			random, store := rand.New(rand.NewPCG(1, 1)), new(reservationStore)
			list, deepest := store.newList(queueOrder), 0
			var want []slot
			search := func(k listKey) int {
				i, _ := slices.BinarySearchFunc(want, k, func(n slot, k listKey) int { return store.at(n).queueKey().compare(k) })
				return i
			}
			for step := uint64(1); step < growingSteps || len(want) > 0; step++ {
				if grow := (random.IntN(4) > 0) == (step < growingSteps); grow || len(want) == 0 {
					r := store.add(&reservation{serial: step, lot: lot(random)})
					want = slices.Insert(want, search(r.queueKey()), r.slot)
					list.insert(r)
				} else {
					i := []int{0, len(want) - 1, random.IntN(len(want))}[random.IntN(3)]
					list.remove(store.at(want[i]))
					want = slices.Delete(want, i, i+1)
				}
				rank := (&reservation{serial: random.Uint64N(step), lot: lot(random)}).rank()
				below := search(listKey{rank: rank})
				wrongEnds := below < len(want) && (list.ceiling(rank).slot != want[below] || list.first().slot != want[0])
				if list.size != len(want) || list.below(rank) != below || wrongEnds {
					t.Fatalf("step %d: %d of %d are below rank %d, want %d of %d", step, list.below(rank), list.size, rank, below, len(want))
				}
				if step%200 != 0 {
					continue
				}
				depth, leaves := list.check(t, &list.listNode, listKey{})
				deepest = max(deepest, depth)
				same := slices.EqualFunc(slices.Collect(list.from(listKey{})), want, func(r *reservation, n slot) bool { return r.slot == n })
				if !same || leaves > 4+4*len(want)/leafMembers {
					t.Fatalf("step %d: %d leaves for %d members; the same members: %v", step, leaves, len(want), same)
				}
			}
			if deepest < 2 || !list.isLeaf() {
				t.Errorf("the tree reached depth %d, and ends with %d children", deepest, len(list.children))
			}
		})
	}
}

// The first leaf is full, and its bound is the key of a member that has left. That one returns, and the second leaf is full too.
func TestSplitKeepsTheBoundOfItsNode(t *testing.T) {
	store := new(reservationStore)
	list := store.newList(serialOrder)
	for i := range uint64(2*leafMembers - 1) {
		list.insert(store.add(&reservation{serial: 10 * (i + 1)}))
	}
	returning := list.get(list.children[0].bound.rank)
	list.remove(returning)
	list.insert(store.add(&reservation{serial: 1}))
	list.insert(store.add(&reservation{serial: 2}))
	list.insert(returning)
	list.check(t, &list.listNode, listKey{})
}
