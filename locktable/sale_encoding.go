package locktable

import (
	"math"
	"time"
)

// The bytes that FormatReservations adds to records and snapshots. Numbers are uvarints, and texts follow their length.

func (out *writer) flag(set bool) {
	if set {
		out.uvarint(1)
	} else {
		out.uvarint(0)
	}
}

func (in *reader) flag() bool { return in.between(0, 1) == 1 }

// between reads a number that must be in the closed range.
func (in *reader) between(low, high uint64) uint64 {
	v := in.uvarint()
	in.require(low <= v && v <= high)
	return v
}

func (in *reader) require(ok bool) { in.bad = in.bad || !ok }

func (in *reader) millis() millis { return millis(in.between(1, math.MaxUint32)) }

// maxSerial leaves a leader room to count on without reaching unshuffled.
const maxSerial = unshuffled / 2

func (out *writer) sale(kind EntryKind, e *saleEntry) {
	switch kind {
	case createEntry:
		out.uvarint(e.created.serial)
		out.reservation(e.created, e.client)
	case semaphoreEntry:
		out.uvarint(uint64(e.op))
		out.semaphoreConfig(e.config)
		out.text(e.note)
	case dropEntry:
		out.uvarint(e.serial)
	default:
		out.uvarint(e.serial)
		out.uvarint(uint64(e.lease))
	}
}

func (in *reader) sale(kind EntryKind) *saleEntry {
	e := &saleEntry{}
	switch kind {
	case createEntry:
		e.created, e.client = in.reservation(in.uvarint())
		in.require(e.created.state != ReservationOffered)
	case semaphoreEntry:
		e.op = SemaphoreOp(in.between(uint64(SetSemaphore), uint64(OpenSemaphore)))
		e.config = new(in.semaphoreConfig())
		e.note = string(in.text())
	case dropEntry:
		e.serial = in.uvarint()
	default:
		e.serial, e.lease = in.uvarint(), in.millis()
	}
	return e
}

func (out *writer) reservation(r *reservation, client string) {
	out.uvarint(uint64(r.state))
	out.text(client)
	out.text(r.id())
	out.flag(r.queue)
	out.uvarint(uint64(r.lease))
	out.uvarint(uint64(r.idle))
	out.uvarint(uint64(r.claim))
	out.uvarint(r.semaphore)
	if r.semaphore == 0 {
		out.text(r.keySet())
	} else {
		out.uvarint(r.lot)
	}
}

func (in *reader) reservation(serial uint64) (r *reservation, client string) {
	r = &reservation{serial: serial, state: ReservationState(in.between(uint64(ReservationWaiting), uint64(ReservationHeld)))}
	client = in.client()
	id := in.text()
	r.queue = in.flag()
	r.lease = in.millis()
	r.idle = in.millis()
	r.claim = in.millis()
	var keys KeySet
	r.semaphore = in.uvarint()
	if r.semaphore == 0 {
		keys = in.keys()
	} else {
		r.lot = in.between(0, unshuffled-1)
	}
	r.text, r.idBytes = string(id)+string(keys), uint8(len(id))
	in.require(serial <= maxSerial && len(id) > 0 && len(id) <= MaxReservationIDBytes)
	return r, client
}

func (out *writer) semaphoreConfig(c *semaphoreConfig) {
	out.text(c.name)
	out.uvarint(uint64(c.capacity))
	out.uvarint(uint64(c.rate.Grants))
	out.uvarint(uint64(c.rate.Per))
	out.uvarint(c.openAt)
	out.flag(c.opened)
	out.flag(c.shuffle)
	out.uvarint(uint64(c.mode))
	out.text(c.reason)
}

func (in *reader) semaphoreConfig() semaphoreConfig {
	c := semaphoreConfig{
		name:     string(in.text()),
		capacity: int(in.between(0, MaxSemaphoreCapacity)),
		rate:     Rate{Grants: int(in.between(0, MaxSemaphoreRate)), Per: time.Duration(in.uvarint())},
		openAt:   in.uvarint(),
		opened:   in.flag(),
		shuffle:  in.flag(),
		mode:     SemaphoreState(in.between(0, uint64(SemaphoreClosed))),
		reason:   string(in.text()),
	}
	in.require(c.mode != SemaphoreNotOpen && c.validate() == nil)
	return c
}
