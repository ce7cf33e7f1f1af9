package gate

import (
	"fmt"
	"log/slog"
	"sync"
	"time"
)

const (
	// A line about a request is logged once per window, and each message at most maxRequestLines times.
	requestLogWindow = 10 * time.Minute
	maxRequestLines  = 1000
	maxSampledLines  = 20  // replaces maxRequestLines for a message that any client can cause during a sale
	maxLoggedBytes   = 200 // of each value
)

// requestLog reports requests that the operator should know of. It omits the values of the query, which may be secrets.
type requestLog struct {
	mu      sync.Mutex
	resetAt time.Time
	seen    map[string]map[string]bool // by message
}

func (l *requestLog) info(q *request, message string, pairs ...string) {
	l.log(q, slog.LevelInfo, message, append(q.logPairs(), pairs...))
}

func (l *requestLog) warn(q *request, message string, pairs ...string) {
	l.log(q, slog.LevelWarn, message, append(q.logPairs(), pairs...))
}

// warnOnce is for a fault that does not depend on the path.
func (l *requestLog) warnOnce(q *request, message string, pairs ...string) {
	l.log(q, slog.LevelWarn, message, append([]string{"host", q.hostname()}, pairs...))
}

func (q *request) logPairs() []string {
	pairs := []string{"request", q.method + " " + q.url.EscapedPath(), "host", q.hostname()}
	if names := parameterNames(q.url.RawQuery); names != "" {
		pairs = append(pairs, "parameters", names)
	}
	return pairs
}

// warnSampled logs the first maxSampledLines different lines of a window, and then one more per pace.WarnInterval.
func (l *requestLog) warnSampled(q *request, message string) {
	cfg, args := &q.entrance.cfg, logArgs(q.logPairs())
	known, added := l.add(cfg.Now(), message, fmt.Sprintln(args...), maxSampledLines)
	switch {
	case added:
		cfg.Log.Warn(message, args...)
	case !known:
		q.entrance.faults.Warn(message, args...)
	}
}

func (l *requestLog) log(q *request, level slog.Level, message string, pairs []string) {
	cfg, args := &q.entrance.cfg, logArgs(pairs)
	_, added := l.add(cfg.Now(), message, fmt.Sprintln(args...), maxRequestLines)
	if added {
		cfg.Log.Log(q.r.Context(), level, message, args...)
	}
}

func logArgs(pairs []string) []any {
	var args []any
	for _, text := range pairs {
		args = append(args, text[:min(len(text), maxLoggedBytes)])
	}
	return args
}

// add remembers a line until the window ends, unless it is known or the message has reached its limit of lines.
func (l *requestLog) add(now time.Time, message, line string, limit int) (known, added bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !now.Before(l.resetAt) {
		l.seen, l.resetAt = map[string]map[string]bool{}, now.Add(requestLogWindow)
	}
	lines := l.seen[message]
	if lines[line] || len(lines) >= limit {
		return lines[line], false
	}
	if lines == nil {
		lines = map[string]bool{}
		l.seen[message] = lines
	}
	lines[line] = true
	return false, true
}
