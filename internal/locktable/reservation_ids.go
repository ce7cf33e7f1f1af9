package locktable

// idIndex finds the slots of reservations by sales.idHash. It is a hash table without pointers, in shards that grow and shrink one at
// a time. The zero value is empty.
type idIndex struct {
	shards *[idShards]idShard
}

const (
	// idShards keeps a shard to 16,000 reservations, which take a fraction of a millisecond to rehash.
	idShards = 1024
	// idCellsMin is the size of the smallest shard.
	idCellsMin = 8
)

// idShard is a linear-probing table. It has a power of two of cells, and at most three quarters are in use.
type idShard struct {
	cells []idCell
	count int
}

type idCell struct {
	tag  uint32 // see idTag; 0 if the cell is free
	slot slot
}

// idTag returns the bits of a hash that a cell keeps. They include none that choose the shard, and are never 0.
func idTag(hash uint64) uint32 { return uint32(hash>>32) | 1<<31 }

// home returns the cell in which the probing for a tag starts.
func (s *idShard) home(tag uint32) uint32 { return s.wrap(tag) }
func (s *idShard) wrap(i uint32) uint32   { return i & uint32(len(s.cells)-1) }

// find returns the reservation with that hash for which match is true, or nil.
func (x *idIndex) find(store *reservationStore, hash uint64, match func(*reservation) bool) *reservation {
	if x.shards == nil || x.shards[hash%idShards].count == 0 {
		return nil
	}
	s, tag := &x.shards[hash%idShards], idTag(hash)
	for i := s.home(tag); s.cells[i].tag != 0; i = s.wrap(i + 1) {
		if c := s.cells[i]; c.tag == tag && match(store.at(c.slot)) {
			return store.at(c.slot)
		}
	}
	return nil
}

func (x *idIndex) insert(hash uint64, n slot) {
	if x.shards == nil {
		x.shards = new([idShards]idShard)
	}
	s := &x.shards[hash%idShards]
	s.count++
	if s.count*4 > len(s.cells)*3 {
		s.resize(max(2*len(s.cells), idCellsMin))
	}
	s.put(idCell{idTag(hash), n})
}

// remove deletes a slot, which must have been inserted with that hash.
func (x *idIndex) remove(hash uint64, n slot) {
	s, removed := &x.shards[hash%idShards], idCell{idTag(hash), n}
	gap := s.home(removed.tag)
	for s.cells[gap] != removed {
		gap = s.wrap(gap + 1)
	}
	// A cell that was probed past the gap moves into it, so that no tombstone is needed.
	for i := s.wrap(gap + 1); s.cells[i].tag != 0; i = s.wrap(i + 1) {
		displacement := s.wrap(i - s.home(s.cells[i].tag))
		if displacement >= s.wrap(i-gap) {
			s.cells[gap] = s.cells[i]
			gap = i
		}
	}
	s.cells[gap] = idCell{}
	s.count--
	if len(s.cells) > idCellsMin && s.count*8 < len(s.cells) {
		s.resize(len(s.cells) / 2)
	}
}

func (s *idShard) put(c idCell) {
	i := s.home(c.tag)
	for s.cells[i].tag != 0 {
		i = s.wrap(i + 1)
	}
	s.cells[i] = c
}

func (s *idShard) resize(cells int) {
	old := s.cells
	s.cells = make([]idCell, cells)
	for _, c := range old {
		if c.tag != 0 {
			s.put(c)
		}
	}
}
