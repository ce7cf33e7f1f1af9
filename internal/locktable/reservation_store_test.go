package locktable

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
	"unsafe"
)

func TestReservationTakes128Bytes(t *testing.T) {
	if size := unsafe.Sizeof(reservation{}); size > 128 {
		t.Errorf("it takes %d", size)
	}
}

func TestReservationKeepsItsText(t *testing.T) {
	for _, size := range []int{1, idHeadBytes - 1, idHeadBytes, idHeadBytes + 1, MaxLongReservationIDBytes} {
		id := strings.Repeat("0123456789", 13)[:size]
		var r reservation
		r.setText(id, "", "")
		if r.id() != id || r.hasID(id[:size-1]+"x") || r.keySet() != "" || (r.extra != nil) != (size > idHeadBytes) {
			t.Errorf("a waiter with the ID %q has %q and %+v", id, r.id(), r.extra)
		}
		r.setKeys("\x01b", "\x01a")
		if !r.hasID(id) || r.keySet() != "\x01b" || r.termKeys() != "\x01a" {
			t.Errorf("a changed cart with the ID %q has %q and %+v", id, r.id(), r.extra)
		}
		r.setKeys("\x01a", r.termKeys())
		if !r.hasID(id) || r.keySet() != "\x01a" || r.formerKeys() != "" {
			t.Errorf("a cart with its first keys and the ID %q has %q and %+v", id, r.id(), r.extra)
		}
	}
}

// The hashes collide in few shards and few tags.
func TestStoreAndIndexMatchAMap(t *testing.T) {
	const serials, growingSteps = 3000, 20_000
	random := rand.New(rand.NewPCG(1, 1))
	hashOf := func(serial uint64) uint64 { return serial%2 | (serial%997*31)<<32 }
	var store reservationStore
	var index idIndex
	want := map[uint64]*reservation{}
	for step := 0; step < growingSteps || len(want) > 0; step++ {
		serial := 1 + random.Uint64N(serials)
		r := index.find(&store, hashOf(serial), func(r *reservation) bool { return r.serial == serial })
		switch {
		case r != want[serial]:
			t.Fatalf("step %d: serial %d is found at %p, want %p", step, serial, r, want[serial])
		case r != nil:
			index.remove(hashOf(serial), r.slot)
			store.retire(r)
			delete(want, serial)
		case step < growingSteps:
			want[serial] = store.add(&reservation{serial: serial})
			index.insert(hashOf(serial), want[serial].slot)
		}
		if step%10 == 0 {
			store.reclaim()
		}
	}
	store.reclaim()
	if cells := len(index.shards[0].cells); cells != idCellsMin || len(store.pages) > serials/slotsPerPage {
		t.Errorf("%d cells and %d pages are left", cells, len(store.pages))
	}
	for number, page := range store.pages {
		if page != nil {
			t.Errorf("page %d is empty and still allocated", number)
		}
	}
}

// A claim is refused, and the forced release behind it commits. The claim is settled only when a later record has committed too.
func TestEndedReservationOutlivesARefusedEntry(t *testing.T) {
	s := newStepTable(t)
	s.cart(1, "seat")
	s.cart(2, "seat")
	s.request(DeleteReservation, 1, Terms{})
	offered := s.engine.sales.find(anybody, "2")

	s.SubmitReservation(s.now, &ReservationRequest{Op: WaitReservation, ID: "2", Done: func(Reservation, error) {}})
	s.Propose(s.now)
	s.engine.endToken(offered, ByOperator, &Rest{})
	release := s.Propose(s.now)
	terms := Terms{Keys: KeySet("\x03row"), Lease: time.Minute, Idle: time.Minute, Claim: time.Minute}
	s.SubmitReservation(s.now, &ReservationRequest{Op: PutReservation, ID: "3", Terms: terms, Done: func(Reservation, error) {}})
	creation := s.Propose(s.now)

	s.Commit(s.now, release)
	if !offered.hasID("2") {
		t.Error("the slot was freed while the refused claim refers to it")
	}
	s.Commit(s.now, creation)
	if offered.serial != 0 {
		t.Error("the slot was never freed")
	}
	s.finishWork()
}
