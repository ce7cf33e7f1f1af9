package admin

import (
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// A caller that has lost a response repeats its conditional request, which fails if the first one was applied. This file tells it
// whether that is the cause, from the changes that followed its revision.

// wasApplied returns the value of answer.AppliedHeader for q.
func wasApplied(q *locktable.SemaphoreRequest, outdated *locktable.OutdatedError, now time.Time) string {
	switch {
	case slices.ContainsFunc(outdated.Since, func(c locktable.SemaphoreChange) bool { return fulfills(&c, q, now) }):
		return answer.Applied
	case outdated.Complete:
		return answer.NotApplied
	}
	return answer.MaybeApplied
}

// fulfills reports whether c did all that q asks for.
func fulfills(c *locktable.SemaphoreChange, q *locktable.SemaphoreRequest, now time.Time) bool {
	after := &c.Semaphore
	switch {
	case c.Op != q.Op:
		return false
	case q.Op == locktable.CloseSemaphore:
		return after.Reason == q.Reason
	case q.Op == locktable.PurgeSemaphore:
		return c.Holders || !q.Holders
	case q.Decision != "" && after.Decision == "":
		return false
	case q.OpenAt != nil && !setsOpening(c, *q.OpenAt, now):
		return false
	}
	sameLimits := agrees(q.Capacity, after.Capacity) && agrees(q.Rate, after.Rate)
	return sameLimits && agrees(q.Shuffle, after.Shuffle) && agrees(q.Message, after.Message)
}

// agrees reports whether a field of a request is absent, or has that value.
func agrees[T comparable](field *T, value T) bool { return field == nil || *field == value }

// setsOpening reports whether c has set an opening that was parsed at now. A delay means a later time at each repeat, so the same
// delay counts too, to within the time that a request may take.
func setsOpening(c *locktable.SemaphoreChange, opening, now time.Time) bool {
	set := c.Semaphore.OpenAt
	if opening.IsZero() || set.IsZero() {
		return opening.IsZero() && set.IsZero()
	}
	sameTime := set.UnixMicro() == opening.UnixMicro()
	sameDelay := (set.Sub(c.At) - opening.Sub(now)).Abs() < answerTime
	return sameTime || sameDelay
}

// wasApplied returns the value of answer.AppliedHeader for a reset, which is applied once its last step is.
func (plan *reset) wasApplied(outdated *locktable.OutdatedError, now time.Time) string {
	steps := plan.steps()
	done := 0
	for i := range outdated.Since {
		change := &outdated.Since[i]
		if fulfills(change, &steps[done], now) {
			done++
		}
		if done == len(steps) {
			return answer.Applied
		}
	}
	if done == 0 && outdated.Complete {
		return answer.NotApplied
	}
	return answer.MaybeApplied
}
