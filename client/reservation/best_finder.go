package reservation

// A seatFinder finds the positions of keys in a map. Rows and sold seats mostly follow the map's order, forward or backward, so it
// compares a key with the neighbors of the previous one before it hashes the key. It is not safe for concurrent use.
type seatFinder struct {
	index    map[string]int
	distinct []string // the map's keys; nil if one occurs twice, because each key must have a single position
	previous int
}

func (m *SeatMap) finder() seatFinder {
	index := m.positions()
	if len(index) < len(m.keys) {
		return seatFinder{index: index}
	}
	return seatFinder{index: index, distinct: m.keys}
}

// find returns the position of key, or -1 if it is not in the map.
func (f *seatFinder) find(key string) int {
	switch {
	case f.isAt(f.previous+1, key):
		f.previous++
	case f.isAt(f.previous-1, key):
		f.previous--
	default:
		position, found := f.index[key]
		if !found {
			return -1
		}
		f.previous = position
	}
	return f.previous
}

func (f *seatFinder) isAt(position int, key string) bool {
	return position >= 0 && position < len(f.distinct) && f.distinct[position] == key
}
