package locktable

import "math/bits"

// reservationStore allocates reservations in pages, and numbers them. Indexes hold those numbers, because the garbage collector
// would follow every pointer: with millions of waiters a cycle would take seconds, and whoever allocated meanwhile would have to
// help, even while holding the table. A reservation never moves. The zero value is empty.
type reservationStore struct {
	pages   []*page     // nil where none of the slots is taken
	taken   []pageSlots // by page
	vacant  []uint32    // the pages with a free slot; the last is filled first
	spare   *page       // an empty one, so that a reservation that comes and goes allocates nothing
	retired []slot
}

// slot is the number of a reservation in its store.
type slot uint32

// slotsPerPage makes a page 32 KiB.
const slotsPerPage = 256

type page [slotsPerPage]reservation

// pageSlots is a bit set of the slots of one page.
type pageSlots [slotsPerPage / 64]uint64

// firstFree returns the lowest slot that is not in the set, or slotsPerPage.
func (p *pageSlots) firstFree() uint32 {
	for i, word := range p {
		if ^word != 0 {
			return uint32(i*64 + bits.TrailingZeros64(^word))
		}
	}
	return slotsPerPage
}

func (p *pageSlots) full() bool      { return p.firstFree() == slotsPerPage }
func (p *pageSlots) toggle(i uint32) { p[i/64] ^= 1 << (i % 64) }

func (s *reservationStore) at(n slot) *reservation { return &s.pages[n/slotsPerPage][n%slotsPerPage] }

// add stores a copy of r, and returns it.
func (s *reservationStore) add(r *reservation) *reservation {
	number := s.vacantPage()
	taken := &s.taken[number]
	i := taken.firstFree()
	taken.toggle(i)
	if taken.full() {
		s.vacant = s.vacant[:len(s.vacant)-1]
	}

	stored := &s.pages[number][i]
	*stored = *r
	stored.slot = slot(number*slotsPerPage + i)
	return stored
}

// vacantPage returns the last of s.vacant, and makes sure that it exists.
func (s *reservationStore) vacantPage() uint32 {
	if len(s.vacant) == 0 {
		s.vacant = append(s.vacant, uint32(len(s.pages)))
		s.pages = append(s.pages, nil)
		s.taken = append(s.taken, pageSlots{})
	}
	number := s.vacant[len(s.vacant)-1]
	if s.pages[number] == nil {
		s.pages[number], s.spare = s.spare, nil
	}
	if s.pages[number] == nil {
		s.pages[number] = new(page)
	}
	return number
}

// retire gives up the slot of r. Pointers to r stay valid until reclaim.
func (s *reservationStore) retire(r *reservation) { s.retired = append(s.retired, r.slot) }

// reclaim frees the slots that were retired, and the pages that become empty.
func (s *reservationStore) reclaim() {
	for _, n := range s.retired {
		*s.at(n) = reservation{}
		number := uint32(n / slotsPerPage)
		taken := &s.taken[number]
		if taken.full() {
			s.vacant = append(s.vacant, number)
		}
		taken.toggle(uint32(n % slotsPerPage))
		if *taken == (pageSlots{}) {
			s.spare, s.pages[number] = s.pages[number], nil
		}
	}
	s.retired = s.retired[:0]
}
