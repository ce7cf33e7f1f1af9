package httpapi

import (
	"context"
	"sync/atomic"
)

// Few large bodies may be read and decoded at one time, because that takes many times their size. A request then waits for the
// leader, which can take seconds during a failover. So it trades its slot for a charge to a budget of bytes, which admits far more.
// While that budget is full, it keeps its slot.

// byteBudget bounds the memory of requests in progress.
type byteBudget struct {
	limit int64
	used  atomic.Int64
}

// tryTake always succeeds for 0 bytes.
func (b *byteBudget) tryTake(bytes int) bool {
	if bytes == 0 || b.used.Add(int64(bytes)) <= b.limit {
		return true
	}
	b.release(bytes)
	return false
}

func (b *byteBudget) release(bytes int) { b.used.Add(-int64(bytes)) }

// largeBody is the room that a request occupies with its body. Only the request's goroutine uses it. A small body has nil.
type largeBody struct {
	slot   slots // nil once it has been traded
	budget *byteBudget
	charge int
}

type largeBodyKey struct{}

// attach returns the context for finishDecoding.
func (b *largeBody) attach(ctx context.Context) context.Context {
	if b == nil {
		return ctx
	}
	return context.WithValue(ctx, largeBodyKey{}, b)
}

// finishDecoding trades the slot of a request, if it has one and the budget has room.
func finishDecoding(ctx context.Context) {
	b, _ := ctx.Value(largeBodyKey{}).(*largeBody)
	if b != nil && b.slot != nil && b.budget.tryTake(b.charge) {
		b.slot.release()
		b.slot = nil
	}
}

// release ends the request.
func (b *largeBody) release() {
	switch {
	case b == nil:
	case b.slot != nil:
		b.slot.release()
	default:
		b.budget.release(b.charge)
	}
}
