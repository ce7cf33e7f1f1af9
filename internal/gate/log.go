package gate

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// warnInterval is the least time between two warnings of one kind.
	warnInterval = 10 * time.Second

	// Observe mode logs each method and path once per window, and at most maxObserved of them.
	observeWindow    = 10 * time.Minute
	maxObserved      = 1000
	maxObservedBytes = 200 // of a method and path
)

// throttledLog keeps a crowd from filling the log with one fault.
type throttledLog struct {
	next atomic.Int64 // Unix nanoseconds
}

func (l *throttledLog) warn(cfg *Config, message string, err error) {
	now, next := cfg.Now(), l.next.Load()
	if now.UnixNano() < next {
		return
	}
	if l.next.CompareAndSwap(next, now.Add(warnInterval).UnixNano()) {
		cfg.Log.Warn(message, "error", err)
	}
}

// observer reports what a full room would do to buyers who are not admitted.
type observer struct {
	mu      sync.Mutex
	resetAt time.Time
	seen    map[string]bool
}

var consequences = map[requestKind]string{
	pageLoad:       "would queue",
	formSubmission: "would refuse a form",
	background:     "would refuse",
}

// report omits the query, which may hold a secret.
func (o *observer) report(cfg *Config, q *request) {
	line := []byte(q.method + " " + q.url.EscapedPath())
	what := string(line[:min(len(line), maxObservedBytes)])
	consequence := consequences[q.kind()]
	if o.isNew(cfg.Now(), consequence+what) {
		cfg.Log.Info(consequence, "request", what)
	}
}

func (o *observer) isNew(now time.Time, key string) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !now.Before(o.resetAt) {
		o.seen, o.resetAt = map[string]bool{}, now.Add(observeWindow)
	}
	if o.seen[key] || len(o.seen) >= maxObserved {
		return false
	}
	o.seen[key] = true
	return true
}
