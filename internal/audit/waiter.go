package audit

import (
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// maxWaiterBytes is the buffer for the endings of waiters that no operator caused: about 100,000 events. It comes on top of
// maxWaitingBytes, so that a crowd that leaves at once takes no room from grants.
const maxWaiterBytes = 16 << 20

// waiterBuffer accounts for those events. Log.mu guards it.
type waiterBuffer struct {
	room, used int // bytes

	// The last event that was dropped since the writer emptied the buffer; zero if none was.
	droppedSeq, droppedAt uint64
}

var _ locktable.WaiterWitness = (*Log)(nil)

// WaiterChanged implements locktable.WaiterWitness. An operator's change is buffered like a grant. Other events are dropped
// when their own buffer is full, which leaves no gap among the tokens.
func (l *Log) WaiterChanged(e *locktable.WaiterEvent) {
	size := headBytes + len(e.Client) + len(e.ID) + len(e.Semaphore) + len(e.Keys) + len(e.Note)
	byOperator := e.Op == locktable.WaiterPromoted || e.Ended == locktable.EndedRemoved
	var fits bool
	if byOperator {
		fits = l.add(uint64(e.Next), uint64(e.Next), size)
	} else {
		fits = l.addDroppable(e, size)
	}
	defer l.mu.Unlock() // locked by either
	if !fits {
		return
	}
	b := append(l.waiting, aWaiter, byte(e.Op), byte(e.Ended))
	b = appendNumbers(b, e.Seq, uint64(e.Next), e.Micros, uint64(e.Waited), e.Serial)
	b = appendText(appendText(b, e.Semaphore), e.Keys)
	l.waiting = appendText(appendText(appendText(b, e.Client), e.ID), e.Note)
}

// addDroppable is add for an event that is charged to the waiters' buffer. It admits none while grants are being lost.
func (l *Log) addDroppable(e *locktable.WaiterEvent, size int) bool {
	l.mu.Lock()
	w := &l.waiters
	if w.used+size > w.room || l.lostAt != 0 {
		w.droppedSeq, w.droppedAt = e.Seq, uint64(e.Next)
		l.dropped.Add(1)
		return false
	}
	if len(l.waiting) == 0 {
		l.oldest = time.Now()
	}
	w.used += size
	l.grow(size)
	return true
}

// resetWaiters frees the waiters' buffer, and appends a record of what it dropped. mu is held.
func (l *Log) resetWaiters() {
	if w := &l.waiters; w.droppedSeq != 0 {
		l.grow(headBytes)
		l.waiting = appendNumbers(append(l.waiting, aDrop), w.droppedSeq, w.droppedAt)
	}
	l.waiters = waiterBuffer{room: l.waiters.room}
}

// writeWaiter formats a buffered event, unless it is a replay of one that was written before a restart.
func (l *Log) writeWaiter(in *reader) {
	op, ended := locktable.WaiterOp(in.byte()), locktable.Ending(in.byte())
	seq, next, micros, waited, serial := in.number(), in.number(), in.number(), in.number(), in.number()
	semaphore, keys, client, id, note := in.text(), in.text(), in.text(), in.text(), in.text()
	if l.knownWaiter(seq, next) {
		return
	}
	l.seen.position, l.seen.waiterSeq = next, seq
	name := Waiter
	if op == locktable.WaiterPromoted {
		name = Promote
	}
	out := &l.out
	out.begin(name, micros)
	out.number("next", next)
	out.number("waiter_seq", seq)
	out.text("semaphore_name", semaphore)
	if len(keys) > 0 {
		out.keys(locktable.KeySet(keys))
	}
	out.text("client", client)
	out.seconds("waited_s", time.Duration(waited))
	out.reservation(serial, id, ended)
	out.text("note", note)
	out.end()
}

// writeDrop records that waiter events were dropped. A later one would reveal that too, but there may be none.
func (l *Log) writeDrop(in *reader) {
	seq, next := in.number(), in.number()
	l.open()
	if seq <= l.seen.waiterSeq || next < l.resumedAt {
		return
	}
	l.seen.position = max(l.seen.position, next)
	l.out.begin(Dropped, 0)
	l.out.number("next", l.seen.position)
	l.out.number("dropped_seq", seq)
	l.out.end()
}

func (l *Log) knownWaiter(seq, position uint64) bool {
	l.open()
	return position < l.seen.position || seq <= l.seen.waiterSeq
}

// waiterSequence checks the numbers of the waiter events in merged files.
type waiterSequence struct {
	last    uint64 // of the latest event; 0 before the first
	dropped uint64 // the highest that a member has reported as dropped
}

// mergeWaiter takes the waiter event with the lowest number among the next events of the sources, if there is one at this position.
func (c *checker) mergeWaiter(sources []*source, at uint64) (found bool, err error) {
	var first *source
	for _, s := range sources {
		if s.isAt(at) && (first == nil || s.next.WaiterSeq < first.next.WaiterSeq) {
			first = s
		}
	}
	if first == nil {
		return false, nil
	}
	seq, text := first.next.WaiterSeq, first.text
	c.checkWaiterSeq(seq)
	c.events = append(c.events, first.next)
	for _, s := range sources {
		if !s.isAt(at) || s.next.WaiterSeq != seq {
			continue
		}
		if !sameEvent(text, s.text) {
			c.fault("waiter event %d: members disagree: %s and %s", seq, text, s.text)
		}
		if err := s.advance(); err != nil {
			return false, err
		}
	}
	return true, nil
}

func (c *checker) checkWaiterSeq(seq uint64) {
	last := c.waiters.last
	switch {
	case seq <= last:
		c.fault("waiter event %d follows waiter event %d", seq, last)
		return
	case last > 0:
		c.MissingWaiterEvents += seq - last - 1
	}
	c.waiters.last = seq
}

// endWaiterSequence counts the events that were dropped after the last one that any file has.
func (c *checker) endWaiterSequence() {
	if w := c.waiters; w.last > 0 && w.dropped > w.last {
		c.MissingWaiterEvents += w.dropped - w.last
	}
	c.waiters = waiterSequence{}
}
