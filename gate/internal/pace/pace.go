// Package pace bounds how often the gate does something: periodic work, and warnings that a crowd
// would repeat. It also measures whether the gate keeps up.
package pace

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// WarnInterval is the least time between two warnings of one kind.
const WarnInterval = 10 * time.Second

// Every calls f at once and then periodically, until ctx ends.
func Every(ctx context.Context, interval time.Duration, f func(context.Context)) {
	ticks := time.Tick(interval)
	for ctx.Err() == nil {
		f(ctx)
		select {
		case <-ctx.Done():
		case <-ticks:
		}
	}
}

// Log keeps a crowd from filling the log with one fault. It tells faults apart by their messages, which must be constants.
// It is safe for concurrent use.
type Log struct {
	log  *slog.Logger
	now  func() time.Time
	next sync.Map // by message, an *atomic.Int64 with the Unix nanoseconds from which it may be logged again
}

// NewLog returns a Log that writes to log, and reads the time from now.
func NewLog(log *slog.Logger, now func() time.Time) *Log { return &Log{log: log, now: now} }

// Warn logs a message, unless it has done so within WarnInterval.
func (l *Log) Warn(message string, attributes ...any) {
	l.WarnEvery(WarnInterval, message, attributes...)
}

// WarnEvery logs a message, unless it has done so within the interval.
func (l *Log) WarnEvery(interval time.Duration, message string, attributes ...any) {
	entry, known := l.next.Load(message)
	if !known {
		entry, _ = l.next.LoadOrStore(message, new(atomic.Int64))
	}
	next := entry.(*atomic.Int64)
	now, due := l.now(), next.Load()
	if now.UnixNano() < due {
		return
	}
	if next.CompareAndSwap(due, now.Add(interval).UnixNano()) {
		l.log.Warn(message, attributes...)
	}
}
