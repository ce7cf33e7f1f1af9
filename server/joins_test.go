package server

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/eventloop"
)

// joinOf is a join as a loop hands it over.
func joinOf(id, place uint64) *codec.Request {
	return &codec.Request{
		Op: codec.Acquire, Flags: codec.Placed | codec.Idempotent, ID: id, Place: place, Key: []byte("k"),
		Wait: time.Minute, Lease: time.Minute, Client: "-",
	}
}

// aPlace is a place that somebody may have been given.
func aPlace() uint64 { return uint64(time.Now().Add(-time.Minute).UnixMicro()) }

// A join that shows its place is never refused for those who came meanwhile: while too much is in flight its connection is not
// read, and then it is offered again. Nor is one that is called off: answered busy, it would go on waiting, or hold its key until the
// lease ends.
func TestWhoReturnsIsNotTurnedAway(t *testing.T) {
	d := newDesk(t, deskSizes{loops: 1, requests: 16, replies: 16})
	for range maxAcquires {
		d.h.admission.enterAcquire(true)
	}
	s := eventloop.NewSessionID(0, 0, 1)
	if d.h.Request(s, joinOf(1, aPlace())) {
		t.Error("a join was taken beyond the limit")
	}
	if d.h.Request(s, joinOf(1, 0)) {
		t.Error("a join was taken to be refused, though nobody could look whether it holds its key")
	}
	d.h.admission.leave(maxAcquires/20, 0) // the gate stays closed
	if !d.h.Request(s, joinOf(1, aPlace())) {
		t.Error("a join that shows its place was not taken, and there is room")
	}
	if r := joinOf(2, 0); !d.h.Request(s, r) {
		t.Error("there is no room for one that is to be refused")
	}
	long := uint64(2 * time.Hour / time.Microsecond)
	for id, place := range map[uint64]uint64{4: 5, 5: aPlace() - long, 6: aPlace() + long} { // in any order
		if !d.h.Request(s, joinOf(id, place)) {
			t.Error("there is no room for one that is to be refused")
		}
	}
	off := joinOf(3, 0)
	off.Wait, off.Lease = 0, 0
	if !d.h.Request(s, off) {
		t.Error("one that is called off was not taken, and there is room")
	}
	d.h.Flush(0)
	d.decider.round()
	kinds := map[uint64]codec.Kind{}
	for {
		_, r, ok := d.h.NextReply(0)
		if !ok {
			break
		}
		kinds[r.ID] = r.Kind
	}
	for id := uint64(4); id <= 6; id++ {
		if kinds[id] != codec.Busy {
			t.Errorf("join %d, with a place that nobody was given, got %v, want busy", id, kinds[id])
		}
	}
	if kinds[1] != codec.Granted || kinds[2] != codec.Busy || kinds[3] != codec.TimedOut {
		t.Errorf("who returns, who comes first and who is called off got %v, want a grant, busy and the end of the wait", kinds)
	}
}

// While too much is in flight a join is not answered busy that waits already, or holds its key: its client would take that for a
// definite no, and nobody would use the key until the lease ends. After a lost connection all come again at the same moment.
func TestAJoinThatIsKnownIsNotTurnedAway(t *testing.T) {
	d := newDesk(t, deskSizes{loops: 1, requests: 16, replies: 16})
	ask := func(place int, id uint64) codec.Kind {
		t.Helper()
		if !d.h.Request(eventloop.NewSessionID(0, place, 1), joinOf(id, 0)) {
			t.Fatal("there is no room for one request")
		}
		d.h.Flush(0)
		d.decider.round()
		_, r, ok := d.h.NextReply(0)
		if !ok {
			t.Fatalf("no answer to join %d", id)
		}
		return r.Kind
	}
	const holds, waits, comes = 1, 2, 3
	if a, b := ask(0, holds), ask(0, waits); a != codec.Granted || b != codec.Queued {
		t.Fatalf("got kinds %d and %d, want a grant and a place", a, b)
	}
	d.h.admission.closed.Store(true)
	for id, want := range map[uint64]codec.Kind{holds: codec.Granted, waits: codec.Queued, comes: codec.Busy} { // in any order
		if got := ask(1, id); got != want {
			t.Errorf("join %d, sent again from elsewhere: kind %d, want %d", id, got, want)
		}
	}
	for range maxAcquires {
		d.h.admission.enterAcquire(true)
	}
	if n := d.h.admission.acquires.Load(); n != maxAcquires {
		t.Errorf("%d acquires are counted in flight, want %d", n, maxAcquires)
	}
}
