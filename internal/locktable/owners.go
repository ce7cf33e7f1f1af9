package locktable

import "hash/maphash"

// owners finds a queued waiter by its first key and its identity. It is a linear-probing table in shards, which grow and shrink one
// at a time. A Go map would take twice the memory, and keep it after the sale. The zero value is empty.
type owners struct {
	seed   maphash.Seed
	shards []ownerShard
}

// ownerShard has a power of two of cells, at most three quarters of them used.
type ownerShard struct {
	cells []ownerCell
	count int
}

// ownerCell keeps the hash, so that probing and resizing touch no waiter.
type ownerCell struct {
	waiter *waiter // nil: free
	hash   uint32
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
	s = &o.shards[sum>>32%ownerShards]
	if s.cells == nil {
		s.resize(shardCellsMin)
	}
	return s, uint32(sum)
}

func (o *owners) find(k *key, who identity) *waiter {
	s, hash := o.locate(k, who.owner)
	mask := uint32(len(s.cells) - 1)
	for i := hash & mask; s.cells[i].waiter != nil; i = (i + 1) & mask {
		if w := s.cells[i].waiter; s.cells[i].hash == hash && w.first.key == k && w.identity() == who {
			return w
		}
	}
	return nil
}

func (o *owners) add(w *waiter) {
	s, hash := o.locate(w.first.key, w.id)
	s.count++
	if s.count*4 > len(s.cells)*3 {
		s.resize(2 * len(s.cells))
	}
	s.put(ownerCell{w, hash})
}

// remove takes out w, which must have been added.
func (o *owners) remove(w *waiter) {
	s, hash := o.locate(w.first.key, w.id)
	mask := uint32(len(s.cells) - 1)
	i := hash & mask
	for s.cells[i].waiter != w {
		i = (i + 1) & mask
	}
	for j := (i + 1) & mask; s.cells[j].waiter != nil; j = (j + 1) & mask { // entries that probed past the gap move back into it
		if (j-s.cells[j].hash)&mask >= (j-i)&mask {
			s.cells[i], i = s.cells[j], j
		}
	}
	s.cells[i] = ownerCell{}
	s.count--
	if len(s.cells) > ownerCellsKept && s.count*8 < len(s.cells) {
		s.resize(len(s.cells) / 2)
	}
}

func (s *ownerShard) put(c ownerCell) {
	mask := uint32(len(s.cells) - 1)
	i := c.hash & mask
	for s.cells[i].waiter != nil {
		i = (i + 1) & mask
	}
	s.cells[i] = c
}

func (s *ownerShard) resize(cells int) {
	old := s.cells
	s.cells = make([]ownerCell, cells)
	for _, c := range old {
		if c.waiter != nil {
			s.put(c)
		}
	}
}
