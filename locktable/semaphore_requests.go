package locktable

import (
	"fmt"
	"slices"
	"time"
)

// SubmitSemaphore starts q. Changes to one semaphore commit one at a time, and nothing is granted while one is in flight.
func (t *Table) SubmitSemaphore(now time.Duration, q *SemaphoreRequest) {
	switch {
	case q.Op < SetSemaphore || q.Op > DeleteSemaphore:
		q.fail(invalidf("unknown operation %d", q.Op))
	case len(q.Note) > MaxSemaphoreTextBytes:
		q.fail(invalidf("note must be at most %d bytes", MaxSemaphoreTextBytes))
	default:
		t.submit(now, q)
	}
}

func (q *SemaphoreRequest) fail(err error) { q.Done(SemaphoreView{}, err) }

func (q *SemaphoreRequest) decide(t *Table, now time.Duration) {
	switch {
	case q.done:
		v, _ := t.Semaphore(now, q.Name)
		q.Done(v, nil)
	case !t.writesSales():
		q.fail(ErrUpgrading)
	case t.selling.changing[q.Name]:
		t.await(q)
	default:
		if config, err := t.configure(now, q); err == nil {
			t.proposeSale(semaphoreEntry, &saleEntry{op: q.Op, config: config, note: q.Note}, q)
		} else if t.confirm(q) {
			q.fail(err)
		}
	}
}

// configure returns the configuration that q leads to, or why it is not allowed.
func (t *Table) configure(now time.Duration, q *SemaphoreRequest) (*semaphoreConfig, error) {
	sem, before := t.sales.semaphore(q.Name), semaphoreConfig{name: q.Name, opened: true}
	if sem != nil {
		before = sem.semaphoreConfig
	}
	c := q.change(before, t.micros(now))
	if err := c.validate(); err != nil {
		return nil, err
	}
	switch err := t.sales.allows(q.Op, &c); {
	case err != nil:
		return nil, err
	case sem == nil && q.Capacity == nil:
		return nil, invalidf("capacity is required to create a semaphore")
	case c.shuffle && !before.shuffle && c.opened:
		return nil, invalidf("shuffle needs an open-at in the future")
	case sem == nil && t.permitsActive(q.Name):
		return nil, fmt.Errorf("%w: keys named %q followed by digits are in use; release them or choose another name", ErrRejected, q.Name+"#")
	}
	return &c, nil
}

// change returns c as q changes it when the wall clock shows micros.
func (q *SemaphoreRequest) change(c semaphoreConfig, micros uint64) semaphoreConfig {
	switch q.Op {
	case PauseSemaphore:
		c.mode, c.reason = SemaphorePaused, ""
	case ResumeSemaphore:
		c.mode, c.reason = SemaphoreOpen, ""
	case CloseSemaphore:
		c.mode, c.reason = SemaphoreClosed, q.Reason
	case SetSemaphore:
		override(&c.capacity, q.Capacity)
		override(&c.rate, q.Rate)
		override(&c.shuffle, q.Shuffle)
		// Repeating the same instant at a leader with a slower clock must not undo the opening.
		if q.OpenAt != nil && q.OpenAt.UnixMicro() != int64(c.openAt) {
			c.openAt = uint64(max(q.OpenAt.UnixMicro(), 0))
			c.opened = c.openAt <= micros
		}
	case DeleteSemaphore, OpenSemaphore:
	}
	return c
}

func override[T any](field, value *T) {
	if value != nil {
		*field = *value
	}
}

// permitsActive reports whether any key NAME#digits is held or waited for. It scans the keys, because an index by NAME would cost
// every acquire and serve only the creation of a semaphore.
func (t *Table) permitsActive(name string) (active bool) {
	check := func(key []byte) { active = active || string(permitOwner(key)) == name }
	t.index.each(func(k *key) { check(k.name) }) // order does not matter: any key will do
	for key := range t.sales.keyQueues {         // order does not matter: any key will do
		check([]byte(key))
	}
	for key := range t.selling.keyPlans { // order does not matter: any key will do
		check([]byte(key))
	}
	return active
}

// isPermit reports whether a key, given with its length byte, belongs to a semaphore that exists or is being created.
func (t *Table) isPermit(name []byte) bool {
	owner := permitOwner(name)
	return len(owner) > 0 && (t.sales.semaphore(string(owner)) != nil || t.selling.changing[string(owner)])
}

// namesPermit reports whether any of the keys belongs to a semaphore.
func (t *Table) namesPermit(keys []named) bool {
	return slices.ContainsFunc(keys, func(k named) bool { return t.isPermit(k.name) })
}

// settleSemaphore follows up on a change that is no longer in flight.
func (t *Table) settleSemaphore(now time.Duration, name string) {
	sem := t.sales.semaphore(name)
	if sem == nil {
		return
	}
	t.selling.review(sem)
	if sem.mode != SemaphoreClosed {
		return
	}
	for _, q := range slices.Clone(t.selling.parked) {
		if r := q.parkedOn; r != nil && r.semaphore == sem.number {
			t.keepAlive(now, r, 0)
			t.selling.wakePolls(r)
		}
	}
}
