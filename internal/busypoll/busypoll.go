// Package busypoll decides when a server should poll a socket for the next request instead of sleeping. That saves a client who waits
// for each reply the time that the server needs to wake up, and it occupies a core.
package busypoll

import "time"

const (
	// LockstepReads is the number of reads in lockstep before polling starts.
	LockstepReads = 16
	// MissPenalty is how many times as long as a poll that found nothing the following pause is. Consecutive misses double the pause.
	MissPenalty = 20

	lockstepReplies = 2 // the most replies to one read: an acquire may follow a release without a pause
	maxPause        = time.Second
	// Time without a pause is credited against the next pauses, up to this much, so that a rare preemption causes none.
	maxMissCredit = 100 * time.Millisecond
)

// Read describes input that the server has read and handled. Its times are readings of one monotonic clock.
type Read struct {
	WasExpected       bool // it came from the client who should speak next
	Replies           int  // sent at once
	Arrived, Answered time.Duration
}

// Lockstep recognizes clients who send each request promptly after the previous reply. The zero value has seen no read.
// It is not safe for concurrent use.
type Lockstep struct {
	answered time.Duration // when the latest read was finished
	reads    int           // recent reads that were expected, came promptly and were answered at once
	pause    time.Duration // after the latest miss; 0 after a hit
	resumeAt time.Duration
}

// Observe records a read, and reports whether to poll for the next. A request is prompt if it follows a reply within the window.
func (k *Lockstep) Observe(r Read, window time.Duration) bool {
	prompt := r.Arrived-k.answered <= window
	answeredAtOnce := r.Replies > 0 && r.Replies <= lockstepReplies
	k.answered = r.Answered
	switch {
	case !r.WasExpected:
		k.reads = 0
		return false
	case !prompt, !answeredAtOnce:
		k.reads = max(k.reads-LockstepReads, 0) // one late or gathered read must not end a long lockstep
		return false
	}
	k.reads = min(k.reads+1, 2*LockstepReads)
	return k.Established() && r.Answered >= k.resumeAt
}

// Established reports whether the recent reads were in lockstep, even if polling pauses.
func (k *Lockstep) Established() bool { return k.reads >= LockstepReads }

// Waited returns the time since the latest read was answered.
func (k *Lockstep) Waited(now time.Duration) time.Duration { return now - k.answered }

// Hit records a poll that has found a request.
func (k *Lockstep) Hit() { k.pause = 0 }

// Missed records a poll that has found nothing until now, and pauses polling.
func (k *Lockstep) Missed(now time.Duration) {
	spent := k.Waited(now)
	k.pause = min(max(2*k.pause, MissPenalty*spent), maxPause)
	pauseFrom := max(k.resumeAt+spent, now-maxMissCredit)
	k.resumeAt = pauseFrom + k.pause
}
