package locktable

import (
	"slices"
	"time"
)

// The place of a join (PROTOCOL.md section 9) is the time at which it joined, in microseconds since 1970 by a wall clock, and
// belongs to the client, who shows it again after a lost connection or leader. Wall clocks decide order between those who joined
// under different leaders, and nothing else.
const (
	placeOld   = time.Hour        // a place that is older counts as none,
	placeAhead = 10 * time.Second // and so does one that is further ahead of the clock
)

// SetWallClock says what a wall clock shows now, as the time since 1970. Whoever lets the table lead calls it now and then: the
// table goes on from there by itself.
func (t *Table) SetWallClock(now, wall time.Duration) { t.wall = wall - now }

// micros is the wall clock in microseconds.
func (t *Table) micros(now time.Duration) uint64 { return uint64((now + t.wall) / time.Microsecond) }

// nextPlace is a place behind all that were given or shown.
func (t *Table) nextPlace(now time.Duration) uint64 {
	t.lastPlace = max(t.lastPlace+1, t.micros(now))
	return t.lastPlace
}

// PlaceCounts says whether somebody may have been given a place when a wall clock shows that time since 1970. given is the latest
// place that is known to have been given: up to there it counts although the clock was set back since.
func PlaceCounts(place uint64, wall time.Duration, given uint64) bool {
	clock := uint64(wall / time.Microsecond)
	return place <= max(clock+uint64(placeAhead/time.Microsecond), given) && place+uint64(placeOld/time.Microsecond) >= clock
}

// learnPlaces has places go on from the clock of who proposed r: who joins the next leader, whose clock may be behind, must not stand before
// those who wait already and are about to come back.
func (t *Table) learnPlaces(now time.Duration, r *Record) {
	if r.Micros > 0 && PlaceCounts(r.Micros, now+t.wall, 0) {
		t.lastPlace = max(t.lastPlace, r.Micros-1)
	}
}

// highestPlace bounds the places that may have been given regardless of the clock. After a serial from a clock far in the future,
// every leader counts on from that serial, and its successor does not know how far.
func (t *Table) highestPlace(now time.Duration) uint64 {
	const margin = uint64(placeAhead / time.Microsecond)
	if serial := t.engine.sales.lastSerial; serial > t.micros(now)+margin {
		return max(t.lastPlace, serial+margin)
	}
	return t.lastPlace
}

// placeShown is the place that a join shows, 0 if it shows none that counts.
func (t *Table) placeShown(now time.Duration, a *Acquire) uint64 {
	if a.Place == 0 || a.Flags&Placed == 0 || planting && planted(PlaceForgotten, t.order) {
		return 0
	}
	dated := a.Place
	if clock := t.micros(now); a.Flags&Timed != 0 && dated < clock { // a place does not age while its acquire waits
		dated = min(dated+uint64(a.Age/time.Microsecond), clock)
	}
	if !PlaceCounts(dated, now+t.wall, t.highestPlace(now)) {
		t.counts.PlacesOutOfRange++
		return 0
	}
	t.counts.PlacesShown++
	t.lastPlace = max(t.lastPlace, a.Place)
	return a.Place
}

// tellPlace tells a join that it waits, and where: a set, in the queue in which it is furthest back.
func (t *Table) tellPlace(w *waiter, s Session) {
	ahead := 0
	for l := range w.links {
		ahead = max(ahead, l.key.ahead(w)+t.engine.sales.waitingFor(l.key.name, w.place+1))
	}
	t.out.Place, t.out.Ahead = w.place, uint32(ahead)
	t.answer(Queued, s, w.flags, w.id, 0, w.first.key.name[1:])
}

// tellReturned tells joins whose grant was not made where they wait now.
func (t *Table) tellReturned() {
	for _, w := range t.returned {
		if !w.untold || w.state != queued {
			continue
		}
		w.untold = false
		for s := range w.sessions {
			t.tellPlace(w, s)
		}
	}
	t.returned = nil
}

// tellReserved tells joins whose grants are in flight the places with which they may come back, if they know none.
func (t *Table) tellReserved() {
	for _, f := range slices.Concat(t.undone, t.batch, t.pending) {
		for _, w := range f.waiters {
			if !w.untold {
				continue
			}
			for s := range w.sessions {
				t.out.Place, t.out.Ahead = w.place, 0
				t.answer(Queued, s, w.flags, w.id, 0, w.first.key.name[1:])
			}
		}
	}
}

// ageSeconds is the age of a join as a grant keeps it.
func (a *Acquire) ageSeconds() uint16 { return wholeSeconds(a.Age) }

func wholeSeconds(age time.Duration) uint16 { return uint16(min(age/time.Second, 1<<16-1)) }

// ageAt is a lower bound of what the client's clock shows at that moment, counted from the first send of a Timed acquire. The part
// that this node measured is reduced by what two clocks may differ.
func (w *waiter) ageAt(moment time.Duration) time.Duration {
	age := moment - w.arrived
	measured := (age - time.Duration(w.age)*time.Second).Abs()
	return max(0, age-(counted(measured)-measured))
}
