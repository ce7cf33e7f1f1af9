package client

import (
	"sync/atomic"
	"time"
)

// instant is a moment on a broker's clock: the time since the broker was made, the machine's sleep included where the system
// can say it.
type instant = time.Duration

// clock counts leases and deadlines. Any goroutine may use it.
type clock struct {
	start time.Time
	// system is how long the machine has been up, sleep included; nil where there is no such clock.
	system func() time.Duration
	upAt   time.Duration // system at start
	slept  atomic.Int64  // nanoseconds of sleep since start, as last seen by exact
	wall   atomic.Int64  // the wall clock at the last call of exact, in Unix nanoseconds
}

// systemClock returns the clock that counts a machine's sleep, or nil. In a testing/synctest bubble, any real time that passes
// would count as sleep.
func systemClock() func() time.Duration {
	if isFromBubble(time.Now()) {
		return nil
	}
	return sinceBoot
}

// isFromBubble reports whether a result of time.Now is that of a testing/synctest bubble, which has no monotonic reading. A real
// clock has none either if it is set to before 1885 or after 2157.
func isFromBubble(now time.Time) bool {
	return now == now.Round(0) && now.Year() > 1885 && now.Year() < 2157
}

func newClock(system func() time.Duration) *clock {
	c := &clock{start: time.Now().Add(-1), system: system} // instant 0 means "never"
	if system != nil {
		c.upAt = system() - 1
	}
	return c
}

// now is cheap, and does not know of a sleep since the last call of exact.
func (c *clock) now() instant { return time.Since(c.start) + time.Duration(c.slept.Load()) }

// fresh is exact for the start of a call. It saves the system call if one was made within the last millisecond by the wall
// clock, which advances during a suspend.
func (c *clock) fresh() instant {
	now := time.Now()
	if since := time.Duration(now.UnixNano() - c.wall.Load()); since > 0 && since < time.Millisecond {
		return now.Sub(c.start) + time.Duration(c.slept.Load())
	}
	return c.exact()
}

// exact asks the system, which costs about as much as a short read.
func (c *clock) exact() instant {
	if c.system == nil {
		return time.Since(c.start)
	}
	now := time.Now()
	awake := now.Sub(c.start)
	up := c.system() - c.upAt
	c.slept.Store(int64(max(0, up-awake)))
	c.wall.Store(now.UnixNano())
	return max(up, awake)
}
