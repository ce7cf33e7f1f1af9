package locktable

import (
	"bytes"
	"hash/maphash"
	"math/bits"
)

// index finds a key's state by its bytes. It is an open-addressing table, in shards once there are many keys: a Go map never gives memory
// back, and one table of a million keys would be copied in one go. Few keys lie together in one shard, since what lies far apart is not in
// the processor's cache when it is wanted: in a cluster of three on two cores that had cost a twelfth of all time.
type index struct {
	seed   maphash.Seed
	shards [Shards]shard // one, or all
	spread bool          // all
	calm   int           // keys removed in a row while so few were left that one shard would do
	count  int

	permits permitNames
}

const (
	shardBits     = 12
	shardCellsMin = 8 // not below, so that a small shard under load neither grows nor shrinks

	soleCellsMin = 2048     // of a shard that is alone; 32 KiB
	spreadAbove  = 4096     // keys; to give each to its own shard then takes less than a millisecond
	collectBelow = 1024     // keys
	collectAfter = 16 << 10 // keys removed in a row: a wave that comes and goes is not worth the work
)

// shard is a linear-probing table; a power of two of cells, at most three quarters full. Its keys are in the order of their hashes, but for
// those that found their cell taken.
type shard struct {
	cells       []cell
	count       int32
	skip, shift uint8 // which bits of a hash say where a key belongs
}

type cell struct {
	hash uint64
	key  *key // nil: free
}

func newIndex() index {
	x := index{seed: maphash.MakeSeed()}
	x.shards[0].resize(soleCellsMin)
	return x
}

func (x *index) hash(name []byte) uint64 { return maphash.Bytes(x.seed, name) }

func (x *index) shardOf(hash uint64) *shard {
	if !x.spread {
		return &x.shards[0]
	}
	return &x.shards[shardAt(hash)]
}

// shardAt is the number of the shard that a hash falls into when there are all.
func shardAt(hash uint64) int { return int(hash >> (64 - shardBits)) }

// home is the cell where a key belongs.
func (s *shard) home(hash uint64) uint64 { return hash << (s.skip & 63) >> (s.shift & 63) }

// find returns the key of that name (behind its length byte), or nil.
func (x *index) find(name []byte, hash uint64) *key {
	s := x.shardOf(hash)
	if s.count == 0 {
		return nil
	}
	mask := uint64(len(s.cells) - 1)
	for i := s.home(hash); ; i = (i + 1) & mask {
		at := &s.cells[i]
		if at.key == nil {
			return nil
		}
		if at.hash == hash && bytes.Equal(at.key.name, name) {
			return at.key
		}
	}
}

// insert adds k, which must not be there.
func (x *index) insert(k *key, hash uint64) {
	if x.count++; x.count > spreadAbove && !x.spread {
		x.scatter()
	}
	x.shardOf(hash).insert(k, hash)
	x.permits.count(k.name, 1)
}

// remove takes k out, which must be there.
func (x *index) remove(k *key, hash uint64) {
	s := x.shardOf(hash)
	mask := uint64(len(s.cells) - 1)
	i := s.home(hash)
	for s.cells[i].key != k {
		i = (i + 1) & mask
	}
	// Close the gap: whoever probed past it moves back, so that no mark of a removed key is needed.
	for j := (i + 1) & mask; s.cells[j].key != nil; j = (j + 1) & mask {
		if home := s.home(s.cells[j].hash); (j-home)&mask >= (j-i)&mask {
			s.cells[i] = s.cells[j]
			i = j
		}
	}
	s.cells[i] = cell{}
	s.count--
	x.count--
	x.permits.count(k.name, -1)
	if !x.spread {
		return
	}
	if len(s.cells) > shardCellsMin && int(s.count)*8 < len(s.cells) {
		s.resize(len(s.cells) / 2)
	}
	if x.calm++; x.count >= collectBelow {
		x.calm = 0
	} else if x.calm > collectAfter {
		x.collect()
	}
}

// scatter gives every key of the sole shard to its own.
func (x *index) scatter() {
	sole := x.shards[0].cells
	for i := range x.shards {
		x.shards[i] = shard{skip: shardBits}
	}
	x.spread, x.calm = true, 0
	for _, at := range sole {
		if at.key != nil {
			x.shardOf(at.hash).insert(at.key, at.hash)
		}
	}
}

// collect puts all keys into one shard.
func (x *index) collect() {
	var sole shard
	sole.resize(soleCellsMin)
	x.each(func(k *key) { sole.insert(k, k.hash) })
	clear(x.shards[:])
	x.shards[0], x.spread = sole, false
}

func (s *shard) insert(k *key, hash uint64) {
	if (int(s.count)+1)*4 > len(s.cells)*3 {
		s.resize(max(shardCellsMin, len(s.cells)*2))
	}
	s.put(cell{hash, k})
	s.count++
}

func (s *shard) put(c cell) {
	mask := uint64(len(s.cells) - 1)
	i := s.home(c.hash)
	for s.cells[i].key != nil {
		i = (i + 1) & mask
	}
	s.cells[i] = c
}

func (s *shard) resize(cells int) {
	old := s.cells
	s.cells, s.shift = make([]cell, cells), uint8(64-bits.TrailingZeros(uint(cells)))
	for _, at := range old {
		if at.key != nil {
			s.put(at)
		}
	}
}

// each calls f for every key, in no order that means anything. f must not change the index.
func (x *index) each(f func(*key)) {
	for i := range x.shards {
		for _, at := range x.shards[i].cells {
			if at.key != nil {
				f(at.key)
			}
		}
	}
}

// part calls f for every key that belongs into the shard of that number when there are all, and returns how many cells it has looked at.
// f must not change the index.
func (x *index) part(number int, f func(*key)) (cells int) {
	if x.spread {
		for _, at := range x.shards[number].cells {
			if at.key != nil {
				f(at.key)
			}
		}
		return len(x.shards[number].cells)
	}
	s, first := &x.shards[0], uint64(number)<<(64-shardBits)
	from, mask := s.home(first), uint64(len(s.cells)-1)
	span := s.home(first|(1<<(64-shardBits)-1)) - from
	for n := uint64(0); ; n++ {
		at := s.cells[(from+n)&mask]
		if at.key == nil && n >= span { // no cell is free between a key and the cell where it belongs
			return int(n) + 1
		}
		if at.key != nil && shardAt(at.hash) == number {
			f(at.key)
		}
	}
}
