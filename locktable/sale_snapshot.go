package locktable

// salesCapture encodes the sales section of a snapshot, which follows the grants: the counters, the semaphores by name, and the
// reservations by serial. Each serial is stored as the difference from the one before, and a difference of 0 ends the section.
type salesCapture struct {
	live     *sales
	clients  []string
	at, last uint64          // the serials after at, up to last, are still to be encoded
	saved    reservationList // copies of those that changed after the capture began, by serial
	out      writer
	done     bool
}

func (t *Table) captureSales() *salesCapture {
	s := t.sales
	c := &salesCapture{live: s, clients: t.clients.names, last: s.lastSerial}
	c.out.uvarint(s.lastSerial)
	c.out.uvarint(s.changes)
	c.out.uvarint(uint64(len(s.semaphores)))
	for _, sem := range s.semaphores {
		c.out.semaphoreConfig(&sem.semaphoreConfig)
		c.out.uvarint(sem.number)
		c.out.uvarint(sem.granted)
		c.out.uvarint(sem.missed)
	}
	return c
}

// preserveReservation is called before the replicated fields of r change, or it ends.
func (t *Table) preserveReservation(r *reservation) {
	if t.capture == nil {
		return
	}
	if c := t.capture.sales; c != nil && c.at < r.serial && r.serial <= c.last && c.saved.get(r.serial) == nil {
		c.saved.insert(r.serial, new(*r))
	}
}

// gather appends about blockBytes to c.out.
func (c *salesCapture) gather() {
	for end := len(c.out.b) + blockBytes; !c.done && len(c.out.b) < end; {
		r := c.live.bySerial.ceiling(c.at + 1)
		if saved := c.saved.ceiling(c.at + 1); saved != nil && (r == nil || saved.serial <= r.serial) {
			r = saved
		}
		if c.done = r == nil || r.serial > c.last; c.done {
			c.out.uvarint(0)
			return
		}
		c.out.uvarint(r.serial - c.at)
		c.out.reservation(r, c.clients[r.client])
		if r.semaphore != 0 && r.state != ReservationWaiting {
			c.out.uvarint(uint64(r.permit))
		}
		c.at = r.serial
	}
}

// restoreSales reads the sales section into t, which has the grants of the snapshot and nothing else.
func (t *Table) restoreSales(in *snapshotReader) {
	s := t.sales
	lastSerial := in.between(0, maxSerial)
	s.changes = in.between(0, maxSerial)
	for n := in.between(0, MaxSemaphores); n > 0 && in.fill(); n-- {
		sem := &semaphore{semaphoreConfig: in.semaphoreConfig(), number: in.between(1, s.changes), granted: in.uvarint(), missed: in.uvarint()}
		in.require(s.semaphore(sem.name) == nil && s.byNumber[sem.number] == nil)
		s.addSemaphore(sem)
	}
	for in.fill() {
		step := in.between(0, lastSerial-s.lastSerial)
		if step == 0 {
			break
		}
		in.require(t.restoreReservation(&in.reader, s.lastSerial+step))
	}
	s.lastSerial = lastSerial
}

func (t *Table) restoreReservation(in *reader, serial uint64) bool {
	r, client := in.reservation(serial)
	if r.client = t.clients.number(client); in.bad || !t.sales.accepts(r) {
		return false
	}
	t.sales.add(r)
	if r.state == ReservationWaiting {
		t.sales.enqueue(r)
		return true
	}
	if r.semaphore != 0 {
		r.permit = uint16(in.between(0, MaxSemaphoreCapacity-1))
	}
	keys := t.sales.grantKeys(r)
	k := t.active(keys.First())
	if k == nil || k.holder.reserved || t.exactly(k.holder.token, keys) == nil {
		return false
	}
	t.sales.attach(r, k.holder)
	return true
}
