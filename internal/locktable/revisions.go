package locktable

import (
	"slices"
	"time"
)

// A revision names the state of all semaphores after one change. Its high bits count the changes, and its low bits come from the
// time of that change. A node that has lost its state counts again, so only the low bits tell its revisions from the earlier ones.
//
// Every member derives the revisions while it applies the log. Snapshots do not have the time, so a restored member has a revision
// of its own until the next change.

const (
	// revisionCheckBits leaves 32 bits for the count below 2^53, where JavaScript begins to round.
	revisionCheckBits = 21
	// rememberedChanges is how many changes a revision outlives, of all semaphores together.
	rememberedChanges = 1024
	// untimed is the check of a revision whose time is unknown. No time leads to it or to 0.
	untimed = 1
)

// SemaphoreChange is a committed change that a member remembers.
type SemaphoreChange struct {
	Op        SemaphoreOp
	Holders   bool          // PurgeSemaphore: it ended the holders too
	At        time.Time     // by the clock of the leader that made it
	Semaphore SemaphoreView // as in SemaphoreEvent, but with its Revision
	Before    SemaphoreView // without a Revision; zero if the change has created the semaphore
}

// OutdatedError refuses a change of a semaphore that has changed since SemaphoreRequest.IfRevision, or may have.
type OutdatedError struct {
	Since    []SemaphoreChange // of that semaphore after that revision, oldest first
	Complete bool              // this member remembers all of those
}

// Error implements error.
func (e *OutdatedError) Error() string {
	return "it has changed since that revision; read it again before you repeat this"
}

// history holds the latest changes without a gap. The first only stands for the revision at which the memory begins.
type history []SemaphoreChange

// newHistory begins after that many changes, of which nothing else is known.
func newHistory(changes uint64) history {
	return history{{Semaphore: SemaphoreView{Revision: changes<<revisionCheckBits | untimed}}}
}

// add remembers a change.
func (h *history) add(e *SemaphoreEvent, before *SemaphoreView, holders bool) {
	const timedChecks = 1<<revisionCheckBits - untimed - 1
	check := untimed + 1 + e.Micros%timedChecks
	change := SemaphoreChange{Op: e.Op, Holders: holders, At: wallTime(e.Micros), Semaphore: e.Semaphore, Before: *before}
	change.Semaphore.Revision = e.Seq<<revisionCheckBits | check
	*h = append(*h, change)
	if len(*h) > rememberedChanges+1 {
		*h = (*h)[1:]
	}
}

func (h history) revision() uint64 { return h[len(h)-1].Semaphore.Revision }

// outdates returns nil if revision is remembered, and the semaphore of that name has not changed since.
func (h history) outdates(name string, revision uint64) *OutdatedError {
	count := revision >> revisionCheckBits
	outdated := &OutdatedError{Complete: count >= h[0].Semaphore.Revision>>revisionCheckBits}
	for i := 1; i < len(h); i++ {
		if after := &h[i].Semaphore; after.Name == name && after.Revision>>revisionCheckBits > count {
			outdated.Since = append(outdated.Since, h[i])
		}
	}
	known := slices.ContainsFunc(h, func(c SemaphoreChange) bool { return c.Semaphore.Revision == revision })
	if known && len(outdated.Since) == 0 {
		return nil
	}
	return outdated
}

// checkRevision returns why the condition of q fails, if it does. No other change of that semaphore may be in flight, so that the
// result still holds when the entry is applied.
func (s *sales) checkRevision(q *SemaphoreRequest) error {
	if q.IfRevision == 0 {
		return nil
	}
	switch outdated := s.history.outdates(q.Name, q.IfRevision); {
	case outdated == nil:
		return nil
	case s.semaphore(q.Name) == nil:
		return ErrNoSemaphore
	default:
		return outdated
	}
}

// Revision returns the current value for SemaphoreRequest.IfRevision, which is never 0.
func (t *Table) Revision() uint64 { return t.engine.sales.history.revision() }

// SemaphoreChanges returns the changes of all semaphores that followed a revision, oldest first, as far as this member remembers them.
func (t *Table) SemaphoreChanges(after uint64) []SemaphoreChange {
	changes := t.engine.sales.history[1:]
	first := len(changes)
	for first > 0 && changes[first-1].Semaphore.Revision>>revisionCheckBits > after>>revisionCheckBits {
		first--
	}
	return slices.Clone(changes[first:])
}
