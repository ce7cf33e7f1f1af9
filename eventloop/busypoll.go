package eventloop

import "time"

// A lone client that waits for each reply spends part of every round trip on waking the loop. So after a reply the loop briefly
// polls that client's socket instead of sleeping. It does not poll for several connections, for a pipeline, or while a reply waits
// for a commit: there the clients or the other members need the core.
const (
	busyPollWindow  = 100 * time.Microsecond // the longest poll, and the longest time from a reply to a prompt request
	lockstepReads   = 16                     // reads in lockstep before polling starts
	lockstepReplies = 2                      // the most replies to one read: an acquire may follow a release without a pause

	// After a poll that found nothing, polling pauses for missPenalty times as long. Consecutive misses double the pause.
	missPenalty      = 20
	maxBusyPollPause = time.Second
)

// lockstep decides when busy polling pays.
type lockstep struct {
	session  SessionID     // of the latest read
	answered time.Duration // when that read was finished
	reads    int           // recent reads of that session that came promptly and were answered at once
	pause    time.Duration // after the latest miss; 0 after a hit
	resumeAt time.Duration
}

// observe records a read that produced so many replies, and reports whether to poll for the next.
func (k *lockstep) observe(session SessionID, replies int, arrived, answered time.Duration) bool {
	prompt := session == k.session && arrived-k.answered <= busyPollWindow
	answeredAtOnce := replies > 0 && replies <= lockstepReplies
	k.session = session
	k.answered = answered
	switch {
	case !prompt:
		k.reads = 0
		return false
	case !answeredAtOnce:
		k.reads /= 2 // an occasional trial of gathering must not end the lockstep
		return false
	}
	k.reads = min(k.reads+1, 2*lockstepReads)
	return k.reads >= lockstepReads && answered >= k.resumeAt
}

func (k *lockstep) hit() { k.pause = 0 }

func (k *lockstep) missed(now time.Duration) {
	spent := now - k.answered
	k.pause = min(max(2*k.pause, missPenalty*spent), maxBusyPollPause)
	k.resumeAt = now + k.pause
}

// busyPoll runs after a read of s has been handled. If s is in lockstep, it returns when s is readable again, when the loop has
// other replies to write, or after busyPollWindow.
func (l *loop) busyPoll(s *session) {
	if !l.e.cfg.BusyPoll || s.state != authenticated {
		return
	}
	start := l.e.now()
	worthwhile := l.lockstep.observe(s.id, l.turns.replies, l.now, start)
	if !worthwhile {
		return
	}
	for !readable(s.c.Fd()) {
		yieldCore() // the client may be waiting for this core
		now := l.e.now()
		if now-start > busyPollWindow || l.kicked.Load() {
			l.lockstep.missed(now)
			return
		}
	}
	l.lockstep.hit()
}
