package locktable

import "hash/maphash"

// owners finds a queued waiter by its first key and its identity. It is a linear-probing table in shards, which grow and shrink one
// at a time. A Go map would take three times the memory, and keep it after the sale. The zero value is empty.
type owners struct {
	seed   maphash.Seed
	shards []ownerShard
}

// ownerShard has a power of two of cells, at most three quarters of them used. The hashes are kept apart from the pointers, so that
// probing and resizing touch no waiter.
type ownerShard struct {
	hashes  []uint32 // 0: free
	waiters []*waiter
	count   int
}

const (
	ownerShards    = 512 // so that a resize moves about 25,000 entries when there are 16 million
	ownerCellsKept = 64  // cells below which a shard does not shrink, so that a steady load allocates nothing
)

func (o *owners) locate(k *key, owner uint64) (s *ownerShard, hash uint32) {
	if o.shards == nil {
		o.seed, o.shards = maphash.MakeSeed(), make([]ownerShard, ownerShards)
	}
	sum := maphash.Comparable(o.seed, k.hash^owner)
	if s = &o.shards[sum>>32%ownerShards]; s.hashes == nil {
		s.resize(shardCellsMin)
	}
	return s, uint32(sum) | 1<<31
}

func (o *owners) find(k *key, who identity) *waiter {
	s, hash := o.locate(k, who.owner)
	mask := uint32(len(s.hashes) - 1)
	for i := hash & mask; s.hashes[i] != 0; i = (i + 1) & mask {
		if s.hashes[i] != hash {
			continue
		}
		if w := s.waiters[i]; w.first.key == k && w.identity() == who {
			return w
		}
	}
	return nil
}

func (o *owners) add(w *waiter) {
	s, hash := o.locate(w.first.key, w.id)
	if s.count++; s.count*4 > len(s.hashes)*3 {
		s.resize(2 * len(s.hashes))
	}
	s.put(hash, w)
}

// remove takes out w, which must have been added.
func (o *owners) remove(w *waiter) {
	s, hash := o.locate(w.first.key, w.id)
	mask := uint32(len(s.hashes) - 1)
	i := hash & mask
	for s.waiters[i] != w {
		i = (i + 1) & mask
	}
	for j := (i + 1) & mask; s.hashes[j] != 0; j = (j + 1) & mask { // entries that probed past the gap move back into it
		if (j-s.hashes[j])&mask >= (j-i)&mask {
			s.hashes[i], s.waiters[i], i = s.hashes[j], s.waiters[j], j
		}
	}
	s.hashes[i], s.waiters[i] = 0, nil
	if s.count--; len(s.hashes) > ownerCellsKept && s.count*8 < len(s.hashes) {
		s.resize(len(s.hashes) / 2)
	}
}

func (s *ownerShard) put(hash uint32, w *waiter) {
	mask := uint32(len(s.hashes) - 1)
	i := hash & mask
	for s.hashes[i] != 0 {
		i = (i + 1) & mask
	}
	s.hashes[i], s.waiters[i] = hash, w
}

func (s *ownerShard) resize(cells int) {
	old := *s
	s.hashes, s.waiters = make([]uint32, cells), make([]*waiter, cells)
	for i, hash := range old.hashes {
		if hash != 0 {
			s.put(hash, old.waiters[i])
		}
	}
}
