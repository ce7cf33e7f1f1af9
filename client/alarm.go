package client

// alarmFanOut is the number of children of a node in an alarmHeap. With four, they share a cache line.
const alarmFanOut = 4

// alarm has the dispatcher check a request or a session at some time. Broker.mu guards it.
type alarm struct {
	owner    checker
	position int // in the heap, from 1; 0: the alarm is not set
}

// checker is what has an alarm.
type checker interface {
	// check does what is due, and sets the alarm again, for after now, if more will be. b.mu is held.
	check(b *Broker, now instant)
}

// alarmHeap has the alarms that are set, the earliest first. Their times stand in the heap, so that comparing reads no request.
type alarmHeap []alarmEntry

type alarmEntry struct {
	at    instant
	alarm *alarm
}

// set makes a due at the given instant, unless it is set for an earlier one.
func (h *alarmHeap) set(a *alarm, at instant) {
	if a.position == 0 {
		*h = append(*h, alarmEntry{at, a})
		a.position = len(*h)
	}
	if i := a.position - 1; at <= (*h)[i].at {
		h.moveUp(i, alarmEntry{at, a})
	}
}

// remove clears a, if it is set.
func (h *alarmHeap) remove(a *alarm) {
	if a.position == 0 {
		return
	}
	i, end := a.position-1, len(*h)-1
	last := (*h)[end]
	(*h)[end] = alarmEntry{}
	*h = (*h)[:end]
	a.position = 0
	if i < end {
		h.moveUp(h.moveDown(i, last.at), last)
	}
}

// moveUp stores e at the free index i, or above it if it is earlier than the entries there.
func (h *alarmHeap) moveUp(i int, e alarmEntry) {
	for i > 0 {
		parent := (i - 1) / alarmFanOut
		if (*h)[parent].at <= e.at {
			break
		}
		h.store(i, (*h)[parent])
		i = parent
	}
	h.store(i, e)
}

// moveDown moves the free index i below all entries that are earlier than at, and returns it.
func (h *alarmHeap) moveDown(i int, at instant) int {
	for {
		earliest, earliestAt := i, at
		first := i*alarmFanOut + 1
		for child := first; child < min(first+alarmFanOut, len(*h)); child++ {
			if (*h)[child].at < earliestAt {
				earliest, earliestAt = child, (*h)[child].at
			}
		}
		if earliest == i {
			return i
		}
		h.store(i, (*h)[earliest])
		i = earliest
	}
}

func (h *alarmHeap) store(i int, e alarmEntry) {
	(*h)[i] = e
	e.alarm.position = i + 1
}
