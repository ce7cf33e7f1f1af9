package locktable

import (
	"iter"
	"slices"
	"sort"
)

// reservationList is a set of reservations, sorted by a rank that its user chooses and then by serial. It is a sorted slice cut
// into chunks: about 20 bytes per member, no step that copies more than a chunk or the chunk directory, and, unlike a map,
// memory that shrinks with it. The zero value is empty.
type reservationList struct {
	chunks []chunk
	size   int
}

type chunk struct {
	members []ranked // never empty
	last    ranked   // a copy, so that searching the directory touches no chunk
}

func chunkOf(members []ranked) chunk { return chunk{members, members[len(members)-1]} }

type ranked struct {
	rank uint64
	r    *reservation
}

// chunkMembers is the most reservations in one chunk; a full chunk is split.
const chunkMembers = 512

func (m ranked) atLeast(rank, serial uint64) bool {
	if m.rank != rank {
		return m.rank > rank
	}
	return m.r.serial >= serial
}

// search returns the chunk and offset of the first member at or after (rank, serial); i is len(l.chunks) if there is none.
func (l *reservationList) search(rank, serial uint64) (i, offset int) {
	i = sort.Search(len(l.chunks), func(i int) bool { return l.chunks[i].last.atLeast(rank, serial) })
	if i == len(l.chunks) {
		return i, 0
	}
	members := l.chunks[i].members
	return i, sort.Search(len(members), func(j int) bool { return members[j].atLeast(rank, serial) })
}

func (l *reservationList) insert(rank uint64, r *reservation) {
	l.size++
	i, offset := l.search(rank, r.serial)
	switch {
	case i < len(l.chunks):
	case i == 0 || len(l.chunks[i-1].members) == chunkMembers: // appending leaves full chunks behind
		l.chunks = append(l.chunks, chunk{})
	default:
		i, offset = i-1, len(l.chunks[i-1].members)
	}
	if m, half := l.chunks[i].members, chunkMembers/2; len(m) == chunkMembers {
		l.chunks = slices.Replace(l.chunks, i, i+1, chunkOf(slices.Clone(m[:half])), chunkOf(slices.Clone(m[half:])))
		if offset > half {
			i, offset = i+1, offset-half
		}
	}
	l.chunks[i] = chunkOf(slices.Insert(l.chunks[i].members, offset, ranked{rank, r}))
}

// remove deletes r, which must have been inserted with that rank.
func (l *reservationList) remove(rank uint64, r *reservation) {
	l.size--
	i, offset := l.search(rank, r.serial)
	if len(l.chunks[i].members) == 1 {
		l.chunks = slices.Delete(l.chunks, i, i+1)
		return
	}
	l.chunks[i] = chunkOf(slices.Delete(l.chunks[i].members, offset, offset+1))
	l.merge(i)
	l.merge(i - 1)
}

// merge joins chunks i and i+1 if both exist and together fill at most half a chunk.
func (l *reservationList) merge(i int) {
	if i < 0 || i+1 >= len(l.chunks) {
		return
	}
	if a, b := l.chunks[i].members, l.chunks[i+1].members; len(a)+len(b) <= chunkMembers/2 {
		l.chunks = slices.Replace(l.chunks, i, i+2, chunkOf(slices.Concat(a, b)))
	}
}

// first returns the lowest member, or nil.
func (l *reservationList) first() *reservation {
	if l.size == 0 {
		return nil
	}
	return l.chunks[0].members[0].r
}

// below counts the members with a lower rank.
func (l *reservationList) below(rank uint64) int {
	i, offset := l.search(rank, 0)
	if i > len(l.chunks)/2 {
		return l.size - countMembers(l.chunks[i:]) + offset
	}
	return countMembers(l.chunks[:i]) + offset
}

func countMembers(chunks []chunk) (n int) {
	for i := range chunks {
		n += len(chunks[i].members)
	}
	return n
}

// from yields the members of at least that rank, in order. The list must not change meanwhile.
func (l *reservationList) from(rank uint64) iter.Seq2[uint64, *reservation] {
	return l.fromMember(rank, 0)
}

// fromMember is from, without the members of exactly that rank that have a lower serial.
func (l *reservationList) fromMember(rank, serial uint64) iter.Seq2[uint64, *reservation] {
	return func(yield func(uint64, *reservation) bool) {
		for i, offset := l.search(rank, serial); i < len(l.chunks); i, offset = i+1, 0 {
			for _, m := range l.chunks[i].members[offset:] {
				if !yield(m.rank, m.r) {
					return
				}
			}
		}
	}
}

// get returns the first member of that rank, or nil.
func (l *reservationList) get(rank uint64) *reservation {
	if i, offset := l.search(rank, 0); i < len(l.chunks) && l.chunks[i].members[offset].rank == rank {
		return l.chunks[i].members[offset].r
	}
	return nil
}

// ceiling returns the first member of at least that rank, or nil.
func (l *reservationList) ceiling(rank uint64) *reservation {
	if i, offset := l.search(rank, 0); i < len(l.chunks) {
		return l.chunks[i].members[offset].r
	}
	return nil
}
