package httpapi

import (
	"context"
	"log/slog"
	"net/http"
	"slices"
	"sync/atomic"
	"time"
)

// causeNames are the fields of Delays, and the rest of a call's time, which this member has spent on reading and queueing it.
var causeNames = [...]string{"leader", "forward", "table", "commit", "local"}

// causes divides the time of c in the order of causeNames.
func (c *endedCall) causes(took time.Duration) [len(causeNames)]time.Duration {
	var d Delays
	if c.delays != nil {
		d = *c.delays
	}
	return [...]time.Duration{d.Leader, d.Forward, d.Table, d.Commit, max(0, took-d.total())}
}

func (c *endedCall) mainCause(took time.Duration) int {
	causes := c.causes(took)
	return slices.Index(causes[:], slices.Max(causes[:]))
}

// isUnauthenticated calls are not logged here, or anyone could use up the lines. Wrong tokens have their own log.
func (c *endedCall) isUnauthenticated() bool {
	return c.problem != nil && (c.problem.Status == http.StatusUnauthorized || c.problem.Detail == errManyWrongTokens.Detail)
}

func (c *endedCall) logFields() []any {
	return []any{"operation", operationNames[c.operation], "client", c.client, "id", clip(c.id), "result", resultNames[c.result()]}
}

func (l *ledger) recordSlow(c *endedCall, took, now time.Duration) {
	if c.isUnauthenticated() { // its delay is a penalty
		return
	}
	l.slowCalls[c.mainCause(took)].Add(1)
	l.logSlow("slow call", c, took, now)
}

func (l *ledger) logSlow(message string, c *endedCall, took, now time.Duration) {
	if !l.slowLines.tryTake(now, slowLines) {
		return
	}
	line := append(c.logFields(), "took", took.Round(time.Millisecond).String(), "cause", causeNames[c.mainCause(took)])
	for i, spent := range c.causes(took) {
		line = append(line, causeNames[i], spent.Round(time.Millisecond).String())
	}
	l.log.Warn(message, l.slowLines.withOmitted(line)...)
}

// logForwarded explains a slow request that has no result for its follower, which therefore knows only that it has waited.
func (l *ledger) logForwarded(ctx context.Context, r *Request, result *Result) {
	took := result.Delays.total()
	if result.Outcome != Unknown || took <= slowCall {
		return
	}
	if len(r.Batch) > 0 {
		r = r.Batch[0]
	}
	c := (&step{request: r, result: result}).ended(ctx, timing{delays: result.Delays})
	l.logSlow("slow call from a follower", &c, took, l.now())
}

// logRefusal logs a failed creation or change, which leaves no trace in the lock table or the audit log.
func (l *ledger) logRefusal(c *endedCall, now time.Duration) {
	acquires := c.operation == opCreate || c.operation == opChange
	if !acquires || c.isCanceled || c.isUnauthenticated() {
		return
	}
	level := slog.LevelInfo
	if !l.refusalLines.tryTake(now, refusalLines) {
		level = slog.LevelDebug
	}
	if !l.log.Enabled(context.Background(), level) {
		return
	}
	line := c.logFields()
	if taken := c.problem.Keys; len(taken) > 0 {
		line = append(line, "taken", taken)
	} else {
		line = append(line, "detail", c.problem.Detail)
	}
	if level == slog.LevelInfo {
		line = l.refusalLines.withOmitted(line)
	}
	l.log.Log(context.Background(), level, "call refused", line...)
}

// lineBudget bounds the lines of one kind in each logPeriod. The zero value is ready, and it is safe for concurrent use.
type lineBudget struct {
	period  atomic.Int64 // the number of the current one
	used    atomic.Int64
	omitted atomic.Int64 // since the last line
}

func (b *lineBudget) tryTake(now time.Duration, limit int64) bool {
	current := int64(now / logPeriod)
	previous := b.period.Load()
	if current > previous {
		isFirst := b.period.CompareAndSwap(previous, current)
		if isFirst {
			b.used.Store(0)
		}
	}
	used := b.used.Add(1)
	if used > limit {
		b.omitted.Add(1)
	}
	return used <= limit
}

// withOmitted adds to a line how many have been left out before it.
func (b *lineBudget) withOmitted(line []any) []any {
	omitted := b.omitted.Swap(0)
	if omitted == 0 {
		return line
	}
	return append(line, "omitted", omitted)
}
