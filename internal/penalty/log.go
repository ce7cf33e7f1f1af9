package penalty

import (
	"log/slog"
	"net/netip"
	"sync"
	"time"
)

// loggedAddresses is how many addresses a Log names within one Window.
const loggedAddresses = 20

// Log warns of addresses without flooding a logger: within a Window, it names each address once, and only the first few.
// It is safe for concurrent use.
type Log struct {
	to      *slog.Logger
	message string

	mu    sync.Mutex
	began time.Time           // of the current window
	seen  map[netip.Addr]bool // within it; at most loggedAddresses+1
}

func newLog(to *slog.Logger, listener, message string) *Log {
	return &Log{to: to.With("listener", listener), message: message, seen: make(map[netip.Addr]bool)}
}

// NewFailureLog returns the Log for failed authentications on the named listener.
func NewFailureLog(to *slog.Logger, listener string) *Log {
	return newLog(to, listener, "a client fails authentication")
}

// NewRetiredLog returns the Log for uses of retired tokens on the named listener.
func NewRetiredLog(to *slog.Logger, listener string) *Log {
	return newLog(to, listener, "a client still uses a retired token")
}

// Warn logs from and args, unless the current window has named that address already, or too many.
func (l *Log) Warn(from netip.Addr, args ...any) {
	from = from.Unmap()
	switch rank := l.add(from); {
	case rank > loggedAddresses:
		l.to.Warn(l.message + "; further addresses are not logged in this minute")
	case rank > 0:
		l.to.Warn(l.message, append([]any{"address", from.String()}, args...)...)
	}
}

// add returns the rank of a new address in the current window, from 1. It returns 0 if the address is known or the window is full.
func (l *Log) add(from netip.Addr) int {
	l.mu.Lock()
	defer l.mu.Unlock()
	if time.Since(l.began) >= Window {
		l.began = time.Now()
		clear(l.seen)
	}
	if l.seen[from] || len(l.seen) > loggedAddresses {
		return 0
	}
	l.seen[from] = true
	return len(l.seen)
}
