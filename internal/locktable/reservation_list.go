package locktable

import (
	"cmp"
	"iter"
	"slices"
	"sort"
)

// reservationList is a sorted set of the reservations of one store. It is a B+ tree whose nodes count their members, so a position
// takes logarithmic time. A member costs 4 to 8 bytes, because its key is read from the reservation, and so must not change while
// it is in the list.
type reservationList struct {
	listNode
	store *reservationStore
	order listOrder
}

// listOrder says what a reservationList is sorted by.
type listOrder uint8

const (
	serialOrder listOrder = iota
	queueOrder            // by reservation.rank, and then by serial
)

// listKey is where a reservation sorts. In serialOrder the rank is the serial.
type listKey struct{ rank, serial uint64 }

func (k listKey) less(other listKey) bool {
	if k.rank != other.rank {
		return k.rank < other.rank
	}
	return k.serial < other.serial
}

func (k listKey) compare(other listKey) int {
	return cmp.Or(cmp.Compare(k.rank, other.rank), cmp.Compare(k.serial, other.serial))
}

func (r *reservation) queueKey() listKey { return listKey{r.rank(), r.serial} }

// listNode is a leaf with members, or an inner node with children. Only the root may be empty.
type listNode struct {
	bound    listKey // at least the keys below this node, and less than those of the next
	size     int     // the members below this node
	members  []slot
	children []listNode
}

// A node is split when it is full. Two neighbors are merged when together they fill at most half a node.
const (
	leafMembers   = 256
	innerChildren = 32
)

func (n *listNode) isLeaf() bool { return n.children == nil }
func (n *listNode) width() int   { return len(n.members) + len(n.children) }

func (n *listNode) fullWidth() int {
	if n.isLeaf() {
		return leafMembers
	}
	return innerChildren
}

// childFor returns the index of the child that k belongs in, and how many members the children before it have.
func (n *listNode) childFor(k listKey) (i, before int) {
	for i < len(n.children)-1 && n.children[i].bound.less(k) {
		before += n.children[i].size
		i++
	}
	return i, before
}

func (s *reservationStore) newList(order listOrder) reservationList {
	return reservationList{store: s, order: order}
}

func (l *reservationList) key(r *reservation) listKey {
	if l.order == serialOrder {
		return listKey{r.serial, r.serial}
	}
	return r.queueKey()
}

// offset returns how many members of a leaf are less than k.
func (l *reservationList) offset(leaf *listNode, k listKey) int {
	if leaf.bound.less(k) {
		return len(leaf.members)
	}
	return sort.Search(len(leaf.members), func(i int) bool { return !l.key(l.store.at(leaf.members[i])).less(k) })
}

func (l *reservationList) insert(r *reservation) {
	k := l.key(r)
	appending := l.bound.less(k)
	if l.width() == l.fullWidth() {
		l.listNode = listNode{bound: l.bound, size: l.size, children: []listNode{l.listNode}}
	}
	n := &l.listNode
	for !n.isLeaf() {
		n.include(k)
		i, _ := n.childFor(k)
		if child := &n.children[i]; child.width() == child.fullWidth() {
			l.split(n, i, appending)
			i, _ = n.childFor(k)
		}
		n = &n.children[i]
	}
	n.members = slices.Insert(n.members, l.offset(n, k), r.slot)
	n.include(k)
}

// include counts a new member.
func (n *listNode) include(k listKey) {
	n.size++
	if n.bound.less(k) {
		n.bound = k
	}
}

// split divides child i of parent in halves or, for a list that grows at its end, so that the lower part stays nearly full.
func (l *reservationList) split(parent *listNode, i int, appending bool) {
	n := parent.children[i]
	cut := n.width() / 2
	if appending {
		cut = n.width() - 1
	}
	low, high := l.part(&n, 0, cut), l.part(&n, cut, n.width())
	high.bound = n.bound // the key that is being inserted must not pass on to a neighbor, which may be full
	parent.children = slices.Replace(parent.children, i, i+1, low, high)
}

// part returns a new node with a range of the members or children of n.
func (l *reservationList) part(n *listNode, from, to int) listNode {
	if n.isLeaf() {
		last := l.store.at(n.members[to-1])
		return listNode{bound: l.key(last), size: to - from, members: slices.Clone(n.members[from:to])}
	}
	part := listNode{bound: n.children[to-1].bound, children: slices.Clone(n.children[from:to])}
	for i := range part.children {
		part.size += part.children[i].size
	}
	return part
}

// remove deletes r, which must be a member.
func (l *reservationList) remove(r *reservation) {
	l.removeBelow(&l.listNode, l.key(r))
	for len(l.children) == 1 {
		l.listNode = l.children[0]
	}
}

func (l *reservationList) removeBelow(n *listNode, k listKey) {
	n.size--
	if n.isLeaf() {
		i := l.offset(n, k)
		n.members = slices.Delete(n.members, i, i+1)
		return
	}
	i, _ := n.childFor(k)
	l.removeBelow(&n.children[i], k)
	if n.children[i].size == 0 {
		n.children = slices.Delete(n.children, i, i+1)
	}
	n.merge(i)
	n.merge(i - 1)
}

// merge joins children i and i+1 if both exist and are small enough.
func (n *listNode) merge(i int) {
	if i < 0 || i+1 >= len(n.children) {
		return
	}
	low, high := &n.children[i], &n.children[i+1]
	if low.width()+high.width() > low.fullWidth()/2 {
		return
	}
	n.children = slices.Replace(n.children, i, i+2, listNode{
		bound:    high.bound,
		size:     low.size + high.size,
		members:  slices.Concat(low.members, high.members),
		children: slices.Concat(low.children, high.children),
	})
}

// below counts the members with a lower rank.
func (l *reservationList) below(rank uint64) (count int) {
	k, n := listKey{rank: rank}, &l.listNode
	for !n.isLeaf() {
		i, before := n.childFor(k)
		count += before
		n = &n.children[i]
	}
	return count + l.offset(n, k)
}

// from yields the members from k on, in order. The list must not change meanwhile.
func (l *reservationList) from(k listKey) iter.Seq[*reservation] {
	return func(yield func(*reservation) bool) { l.walk(&l.listNode, k, yield) }
}

// walk is from for the members below n. It reports whether yield wants more.
func (l *reservationList) walk(n *listNode, k listKey, yield func(*reservation) bool) bool {
	for _, member := range n.members[l.offset(n, k):] {
		if !yield(l.store.at(member)) {
			return false
		}
	}
	for i, _ := n.childFor(k); i < len(n.children); i++ {
		if !l.walk(&n.children[i], k, yield) {
			return false
		}
	}
	return true
}

// first returns the lowest member, or nil.
func (l *reservationList) first() *reservation {
	if l.size == 0 {
		return nil
	}
	n := &l.listNode
	for !n.isLeaf() {
		n = &n.children[0]
	}
	return l.store.at(n.members[0])
}

// ceiling returns the first member of at least that rank, or nil.
func (l *reservationList) ceiling(rank uint64) *reservation {
	for r := range l.from(listKey{rank: rank}) {
		return r
	}
	return nil
}

// get returns the first member of that rank, or nil.
func (l *reservationList) get(rank uint64) *reservation {
	if r := l.ceiling(rank); r != nil && l.key(r).rank == rank {
		return r
	}
	return nil
}
