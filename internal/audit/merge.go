package audit

import (
	"reflect"
	"slices"
)

// mergeBatch is how many events of one position are collected before some are passed on. A million waiters can end between two grants.
const mergeBatch = 4096

func (s *source) isAt(position uint64) bool { return !s.done && s.next.position() == position }

// position takes all events of one position from all files: ends, changes and waiter events, and then the grant.
func (c *checker) position(sources []*source, at uint64) error {
	c.events, c.rivals = c.events[:0], nil
	clear(c.told)
	for waiters := 1; ; waiters++ {
		for _, s := range sources {
			if err := c.collect(s, at); err != nil {
				return err
			}
		}
		found, err := c.mergeWaiter(sources, at)
		if err != nil {
			return err
		}
		if !found {
			return c.emitAll()
		}
		if waiters%mergeBatch != 0 {
			continue
		}
		if err := c.emitReady(); err != nil {
			return err
		}
	}
}

// collect takes the events of a position from one file, up to its next waiter event.
func (c *checker) collect(s *source, at uint64) error {
	for s.isAt(at) && s.next.WaiterSeq == 0 {
		id := subject{s.next.Token, s.next.Event == Grant, s.next.Seq}
		if s.next.Event == Restart || s.next.Event == Reverted {
			c.endWaiterSequence()
		}
		switch was, twice := c.told[id]; {
		case s.next.isSkip() && s.next.From == c.last+1:
			c.last = s.next.Next - 1
		case s.next.Event == Gap:
		case s.next.Event == Reverted:
			c.events = append(c.events, s.next)
		case s.next.Event == Dropped:
			c.waiters.dropped = max(c.waiters.dropped, s.next.DroppedSeq)
		case !twice:
			c.told[id] = teller{s.text, s}
			c.events = append(c.events, s.next)
		case was.by == s && s.next.Event != Restart: // a node may start again and again between two tokens
			c.fault("%v is in %s twice: %s", id, s.path, s.text)
		case !sameEvent(was.text, s.text):
			c.addRival(id, was, s)
		default:
			c.told[id] = teller{s.text, s}
			c.mergeAbsence(&s.next)
		}
		if err := s.advance(); err != nil {
			return err
		}
	}
	return nil
}

// addRival reports an event that contradicts what another file has, and keeps it for the output.
func (c *checker) addRival(id subject, was teller, s *source) {
	if slices.ContainsFunc(c.rivals, func(e Event) bool { return reflect.DeepEqual(e.withoutAbsence(), s.next.withoutAbsence()) }) {
		return
	}
	c.rivals = append(c.rivals, s.next)
	if id.grant {
		c.fault("%v was granted twice, or members disagree: %s and %s", id, was.text, s.text)
		return
	}
	c.fault("%v: members disagree: %s and %s", id, was.text, s.text)
}

// emitReady passes on the collected events, except those that an event yet to be collected may precede.
func (c *checker) emitReady() error {
	orderChanges(c.events)
	kept := c.events[:0]
	for i := range c.events {
		e := &c.events[i]
		earlyChange := e.Event == Semaphore && e.Seq != c.seq+1
		if e.Event == Grant || earlyChange {
			kept = append(kept, *e)
			continue
		}
		if err := c.emit(e); err != nil {
			return err
		}
	}
	c.events = kept
	return nil
}

func (c *checker) emitAll() error {
	slices.SortStableFunc(c.events, func(a, b Event) int {
		switch {
		case a.Event == Grant && b.Event != Grant:
			return 1
		case a.Event != Grant && b.Event == Grant:
			return -1
		}
		return 0
	})
	orderChanges(c.events)
	for i := range c.events {
		if err := c.emit(&c.events[i]); err != nil {
			return err
		}
	}
	for i := range c.rivals {
		if err := c.pass(&c.rivals[i]); err != nil {
			return err
		}
	}
	return nil
}

func (c *checker) emit(e *Event) error {
	c.check(e)
	return c.pass(e)
}

// pass gives the caller an event that it wants.
func (c *checker) pass(e *Event) error {
	if !c.want.Wants(e) {
		return nil
	}
	return c.each(e)
}
