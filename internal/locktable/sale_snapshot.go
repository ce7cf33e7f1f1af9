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

func (e *engine) captureSales() *salesCapture {
	s := e.sales
	c := &salesCapture{live: s, clients: e.table.clients.names, last: s.lastSerial}
	c.saved = new(reservationStore).newList(serialOrder)
	c.out.format = e.table.rep.version
	c.out.uvarint(s.lastSerial)
	c.out.uvarint(s.changes)
	if c.out.format >= FormatBuyers {
		c.out.uvarint(s.waiterEvents)
	}
	c.out.uvarint(uint64(len(s.semaphores)))
	for _, sem := range s.semaphores {
		c.out.semaphoreConfig(&sem.semaphoreConfig)
		c.out.uvarint(sem.number)
		c.out.uvarint(sem.granted)
		c.out.uvarint(sem.missed)
		if c.out.format >= FormatBuyers {
			for _, counter := range sem.buyerCounters() {
				c.out.uvarint(*counter)
			}
		}
	}
	return c
}

// preserveReservation is called before the replicated fields of r change, or it ends.
func (e *engine) preserveReservation(r *reservation) {
	if e.table.capture == nil || e.table.capture.sales == nil {
		return
	}
	c := e.table.capture.sales
	pending := c.at < r.serial && r.serial <= c.last
	if pending && c.saved.get(r.serial) == nil {
		c.saved.insert(c.saved.store.add(r))
	}
}

// gather appends about blockBytes to c.out.
func (c *salesCapture) gather() {
	for end := len(c.out.b) + blockBytes; !c.done && len(c.out.b) < end; {
		r := c.live.bySerial.ceiling(c.at + 1)
		if saved := c.saved.ceiling(c.at + 1); saved != nil && (r == nil || saved.serial <= r.serial) {
			r = saved
		}
		c.done = r == nil || r.serial > c.last
		if c.done {
			c.out.uvarint(0)
			return
		}
		c.out.uvarint(r.serial - c.at)
		c.out.reservation(r, c.clients[r.client])
		if c.out.format >= FormatBuyers {
			c.out.history(r)
		}
		if r.semaphore != 0 && r.state != ReservationWaiting {
			c.out.uvarint(uint64(r.permit))
		}
		c.at = r.serial
	}
}

// restoreSales reads the sales section into t, which has the grants of the snapshot and nothing else.
func (e *engine) restoreSales(in *snapshotReader) {
	s := e.sales
	in.fill()
	lastSerial := in.between(0, maxSerial)
	s.changes = in.between(0, maxSerial)
	s.history = newHistory(s.changes)
	if in.format >= FormatBuyers {
		s.waiterEvents = in.between(0, maxSerial)
	}
	for n := in.between(0, MaxSemaphores); n > 0 && !in.bad; n-- {
		in.fill()
		sem := &semaphore{semaphoreConfig: in.semaphoreConfig()}
		sem.number = in.between(1, s.changes)
		sem.granted = in.uvarint()
		sem.missed = in.uvarint()
		if in.format >= FormatBuyers {
			for _, counter := range sem.buyerCounters() {
				*counter = in.between(0, maxSerial)
			}
			in.require(sem.purge.holdersUpTo <= sem.purge.waitersUpTo && sem.purge.waitersUpTo <= lastSerial)
		}
		in.require(s.semaphore(sem.name) == nil && s.byNumber[sem.number] == nil)
		s.addSemaphore(sem)
	}
	for !in.bad {
		in.fill()
		step := in.between(0, lastSerial-s.lastSerial)
		if step == 0 {
			break
		}
		restored := e.restoreReservation(&in.reader, s.lastSerial+step)
		in.require(restored)
	}
	s.lastSerial = lastSerial
	for _, sem := range s.semaphores {
		if sem.opened && sem.openAt != 0 {
			sem.noteOpening(sem.openAt, lastSerial)
		}
	}
}

func (e *engine) restoreReservation(in *reader, serial uint64) bool {
	var decoded reservation
	client := in.reservation(&decoded, serial)
	r := e.sales.store.add(&decoded)
	if in.format >= FormatBuyers && !in.bad {
		in.history(r)
	}
	r.client = e.table.clients.number(client)
	if in.bad || !e.sales.accepts(r) {
		return false
	}
	e.sales.add(r)
	if r.state == ReservationWaiting {
		e.sales.enqueue(r)
		return true
	}
	if r.semaphore != 0 {
		r.permit = uint16(in.between(0, MaxSemaphoreCapacity-1))
	}
	keys := e.sales.grantKeys(r)
	k := e.table.active(keys.First())
	if k == nil || k.holder.reserved || e.table.exactly(k.holder.token, keys) == nil {
		return false
	}
	e.sales.attach(r, k.holder)
	return true
}
