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
	chunks [][]ranked // none is empty
	size   int
}

type ranked struct {
	rank uint64
	r    *reservation
}

// chunkMembers is the most reservations in one chunk; a full chunk is split.
const chunkMembers = 512

func (m ranked) atLeast(rank, serial uint64) bool {
	return m.rank > rank || m.rank == rank && m.r.serial >= serial
}

// search returns the position of the first member at or after (rank, serial); chunk is len(l.chunks) if there is none.
func (l *reservationList) search(rank, serial uint64) (chunk, offset int) {
	chunk = sort.Search(len(l.chunks), func(i int) bool { return l.chunks[i][len(l.chunks[i])-1].atLeast(rank, serial) })
	if chunk == len(l.chunks) {
		return chunk, 0
	}
	c := l.chunks[chunk]
	return chunk, sort.Search(len(c), func(i int) bool { return c[i].atLeast(rank, serial) })
}

func (l *reservationList) insert(rank uint64, r *reservation) {
	l.size++
	i, offset := l.search(rank, r.serial)
	switch {
	case i < len(l.chunks):
	case i == 0 || len(l.chunks[i-1]) == chunkMembers: // appending leaves full chunks behind
		l.chunks = append(l.chunks, nil)
	default:
		i, offset = i-1, len(l.chunks[i-1])
	}
	if c, half := l.chunks[i], chunkMembers/2; len(c) == chunkMembers {
		l.chunks = slices.Replace(l.chunks, i, i+1, slices.Clone(c[:half]), slices.Clone(c[half:]))
		if offset > half {
			i, offset = i+1, offset-half
		}
	}
	l.chunks[i] = slices.Insert(l.chunks[i], offset, ranked{rank, r})
}

// remove deletes r, which must have been inserted with that rank.
func (l *reservationList) remove(rank uint64, r *reservation) {
	l.size--
	i, offset := l.search(rank, r.serial)
	if l.chunks[i] = slices.Delete(l.chunks[i], offset, offset+1); len(l.chunks[i]) == 0 {
		l.chunks = slices.Delete(l.chunks, i, i+1)
		return
	}
	l.merge(i)
	l.merge(i - 1)
}

// merge joins chunks i and i+1 if together they fill at most half a chunk.
func (l *reservationList) merge(i int) {
	if i >= 0 && i+1 < len(l.chunks) && len(l.chunks[i])+len(l.chunks[i+1]) <= chunkMembers/2 {
		l.chunks = slices.Replace(l.chunks, i, i+2, slices.Concat(l.chunks[i], l.chunks[i+1]))
	}
}

// first returns the lowest member, or nil.
func (l *reservationList) first() *reservation {
	if l.size == 0 {
		return nil
	}
	return l.chunks[0][0].r
}

// below counts the members with a lower rank.
func (l *reservationList) below(rank uint64) int {
	chunk, n := l.search(rank, 0)
	for _, c := range l.chunks[:chunk] {
		n += len(c)
	}
	return n
}

// from yields the members of at least that rank, in order. The list must not change meanwhile.
func (l *reservationList) from(rank uint64) iter.Seq2[uint64, *reservation] {
	return func(yield func(uint64, *reservation) bool) {
		for i, offset := l.search(rank, 0); i < len(l.chunks); i, offset = i+1, 0 {
			for _, m := range l.chunks[i][offset:] {
				if !yield(m.rank, m.r) {
					return
				}
			}
		}
	}
}

// get returns the first member of that rank, or nil.
func (l *reservationList) get(rank uint64) *reservation {
	if i, offset := l.search(rank, 0); i < len(l.chunks) && l.chunks[i][offset].rank == rank {
		return l.chunks[i][offset].r
	}
	return nil
}

// ceiling returns the first member of at least that rank, or nil.
func (l *reservationList) ceiling(rank uint64) *reservation {
	if i, offset := l.search(rank, 0); i < len(l.chunks) {
		return l.chunks[i][offset].r
	}
	return nil
}
