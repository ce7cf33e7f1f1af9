// Package ring moves values from one goroutine to one other without locks, and wakes the one that sleeps. It decides when
// a cell is visible to the other side and when a sleeper is woken; it refuses to know what passes through.
//
// A Ring has one producer and one consumer. Both work in place: the producer fills cells and publishes them many at a
// time with one store, the consumer reads them where they lie and gives them back many at a time with one store.
package ring

import "sync/atomic"

// cacheLine is what two cores must not share if both write. 64 bytes, and its neighbour is fetched with it.
const cacheLine = 128

// Ring is a bounded queue of values. Cell and Publish belong to the producer, Next and Free to the consumer.
type Ring[T any] struct {
	cells []T
	mask  uint64

	_         [cacheLine]byte
	published atomic.Uint64 // written by the producer: cells below it may be read
	_         [cacheLine]byte
	freed     atomic.Uint64 // written by the consumer: cells below it may be filled again
	_         [cacheLine]byte

	filled    uint64 // producer's own: cells taken
	shown     uint64 // producer's copy of published
	seenFreed uint64 // producer's copy of freed
	// first is which value lies in the first cell. Written by the producer while the ring is empty, and read by the consumer
	// when it has seen more published: published and freed order the two.
	first uint64
	_     [cacheLine]byte

	read          uint64 // consumer's own: cells read
	seenPublished uint64 // consumer's copy of published
	seenFirst     uint64 // consumer's copy of first
}

// warmCells is after how many cells an empty ring is filled from its beginning again. A ring with room for the worst that may
// come is some megabytes; what is used of it under a usual load stays in the processor's cache.
const warmCells = 64

// New makes an empty ring. capacity must be a power of two.
func New[T any](capacity int) *Ring[T] {
	if capacity <= 0 || capacity&(capacity-1) != 0 {
		panic("ring: capacity is not a power of two")
	}
	return &Ring[T]{cells: make([]T, capacity), mask: uint64(capacity - 1)}
}

// Cell takes the next free cell, or returns nil if all are taken. It holds what it held before. The consumer sees it
// after the next Publish.
func (r *Ring[T]) Cell() *T {
	if r.filled-r.seenFreed > r.mask {
		if r.seenFreed = r.freed.Load(); r.filled-r.seenFreed > r.mask {
			return nil
		}
	}
	if r.filled == r.shown && r.filled-r.first >= warmCells {
		if r.seenFreed = r.freed.Load(); r.filled == r.seenFreed {
			r.first = r.filled
		}
	}
	s := &r.cells[(r.filled-r.first)&r.mask]
	r.filled++
	return s
}

// Publish shows the consumer all cells taken so far. It says whether there were any new ones.
func (r *Ring[T]) Publish() bool {
	if r.filled == r.shown {
		return false
	}
	r.shown = r.filled
	r.published.Store(r.filled)
	return true
}

// Next returns the next published cell, or nil. It is the consumer's until Free.
func (r *Ring[T]) Next() *T {
	if r.read == r.seenPublished {
		if r.seenPublished = r.published.Load(); r.read == r.seenPublished {
			return nil
		}
		r.seenFirst = r.first
	}
	s := &r.cells[(r.read-r.seenFirst)&r.mask]
	r.read++
	return s
}

// Unread makes Next return its last cell again. It must follow that call, with no Free in between.
func (r *Ring[T]) Unread() { r.read-- }

// Free gives all cells read so far back to the producer.
func (r *Ring[T]) Free() { r.freed.Store(r.read) }

// Len is the number of cells published and not freed. Any goroutine may ask; the answer is old when it comes.
func (r *Ring[T]) Len() int {
	freed := r.freed.Load()
	return int(r.published.Load() - freed)
}

// Taken is the number of cells taken and not freed, published or not. It belongs to the producer.
func (r *Ring[T]) Taken() int { return int(r.filled - r.freed.Load()) }
