package locktable

import (
	"math"
	"time"
)

// The bytes that FormatReservations and later formats add to records and snapshots. Numbers are uvarints, and texts follow their length.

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

// maxSerial leaves a leader room to count on before ranks overflow.
const maxSerial = 1 << 62

func (out *writer) sale(kind EntryKind, entry *saleEntry) {
	switch kind {
	case createEntry:
		out.uvarint(entry.created.serial)
		out.reservation(entry.created, entry.client)
	case semaphoreEntry:
		out.uvarint(uint64(entry.op))
		out.semaphoreConfig(entry.config)
		out.text(entry.note)
		if entry.op == PurgeSemaphore {
			out.flag(entry.holders)
		}
	case offerEntry, handoverEntry, leaseEntry:
		out.uvarint(entry.serial)
		out.uvarint(uint64(entry.lease))
	case dropEntry:
		out.uvarint(entry.serial)
		out.uvarint(uint64(entry.ending))
		out.text(entry.note)
	case promoteEntry:
		out.uvarint(entry.serial)
		out.text(entry.note)
	case cartEntry:
		out.uvarint(entry.serial)
		out.keys(entry.keys)
	default:
		out.uvarint(entry.serial)
	}
}

func (in *reader) sale(kind EntryKind) *saleEntry {
	entry := &saleEntry{}
	switch kind {
	case createEntry:
		entry.created = new(reservation)
		entry.client = in.reservation(entry.created, in.uvarint())
		in.require(entry.created.state != ReservationOffered)
	case semaphoreEntry:
		entry.op = SemaphoreOp(in.between(uint64(SetSemaphore), uint64(PurgeSemaphore)))
		entry.config = new(in.semaphoreConfig())
		entry.note = string(in.text())
		if entry.op == PurgeSemaphore {
			in.require(in.format >= FormatBuyers)
			entry.holders = in.flag()
		}
	case offerEntry, handoverEntry, leaseEntry:
		entry.serial = in.uvarint()
		entry.lease = in.millis()
	case dropEntry:
		entry.serial = in.uvarint()
		if in.format >= FormatBuyers {
			entry.ending = Ending(in.between(uint64(EndedReleased), uint64(EndedRemoved)))
			entry.note = string(in.text())
		}
	case promoteEntry:
		entry.serial = in.uvarint()
		entry.note = string(in.text())
	case cartEntry:
		entry.serial = in.uvarint()
		entry.keys = in.keys()
	default:
		entry.serial = in.uvarint()
	}
	return entry
}

func (out *writer) reservation(r *reservation, client string) {
	out.uvarint(uint64(r.state))
	out.text(client)
	out.id(r)
	out.flag(r.queue)
	out.uvarint(uint64(r.lease))
	out.uvarint(uint64(r.idle))
	out.uvarint(uint64(r.claim))
	out.uvarint(r.semaphore)
	if r.semaphore == 0 {
		out.text(r.keySet())
	} else {
		out.uvarint(r.drawnLot())
	}
}

// id appends the ID of r as a text.
func (out *writer) id(r *reservation) {
	out.uvarint(uint64(r.idBytes))
	out.b = append(out.b, r.readID(new(idBuffer))...)
}

// reservation reads into r.
func (in *reader) reservation(r *reservation, serial uint64) (client string) {
	*r = reservation{serial: serial, state: ReservationState(in.between(uint64(ReservationWaiting), uint64(ReservationHeld)))}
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
		r.lot = in.between(0, lotLimit-1)
	}
	maxID := MaxReservationIDBytes
	if in.format >= FormatBuyers {
		maxID = MaxLongReservationIDBytes
	}
	in.require(serial <= maxSerial && len(id) > 0 && len(id) <= maxID)
	if !in.bad {
		r.setText(string(id), string(keys), string(keys))
	}
	return client
}

func (r *reservation) drawnLot() uint64 {
	if r.promoted {
		return 0
	}
	return r.lot
}

// history appends what has happened to r since its creation, for a snapshot of FormatBuyers.
func (out *writer) history(r *reservation) {
	if r.semaphore == 0 {
		out.text(r.formerKeys())
		return
	}
	out.uvarint(uint64(r.missed))
	out.flag(r.away)
	out.flag(r.promoted)
	if r.promoted {
		out.uvarint(r.lot)
	}
}

func (in *reader) history(r *reservation) {
	if r.semaphore == 0 {
		if former := KeySet(in.text()); len(former) > 0 {
			in.require(former.valid() && r.state == ReservationHeld)
			r.setKeys(r.keySet(), string(former))
		}
		return
	}
	r.missed = uint8(in.between(0, MaxMissedOffers-1))
	r.away = in.flag()
	r.promoted = in.flag()
	if r.promoted {
		r.lot = in.uvarint()
	}
	if r.away {
		in.require(r.state == ReservationWaiting && r.mayBeAway())
	}
}

// buyerCounters lists what a snapshot of FormatBuyers adds to a semaphore, in the order of its bytes.
func (s *semaphore) buyerCounters() []*uint64 {
	f := &s.funnel
	return []*uint64{
		&s.promotions, &s.purge.waitersUpTo, &s.purge.holdersUpTo,
		&f.Arrived, &f.Admitted, &f.Left, &f.IdledOut, &f.MissedOut, &f.Removed, &f.PassedOver,
	}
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
	if out.format >= FormatMessages {
		out.text(c.message)
	}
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
	if in.format >= FormatMessages {
		c.message = string(in.text())
	}
	in.require(c.mode != SemaphoreNotOpen && c.validate() == nil)
	return c
}
