package eventloop

import "time"

// A lone client that waits for each reply spends much of a round trip on waking the loop. So after a reply the loop briefly polls
// that client's socket instead of sleeping. It does not poll for several connections, for a pipeline, or while a reply waits for
// a commit: there the clients or the other members need the core.
const (
	busyPollWindow  = 50 * time.Microsecond  // the longest poll, and so the most that it delays another connection
	lockstepGap     = 100 * time.Microsecond // the longest time from a reply to the next request, including the loop's wakeup
	lockstepReads   = 16                     // consecutive reads in lockstep before polling starts
	lockstepReplies = 2                      // the most replies to one read: an acquire may follow a release without a pause

	// Polling pauses after a poll that found nothing. The pause doubles with each consecutive miss.
	minBusyPollPause = 500 * time.Microsecond
	maxBusyPollPause = 100 * time.Millisecond
)

// lockstep decides when busy polling pays.
type lockstep struct {
	session  SessionID     // of the latest read
	answered time.Duration // when that read was finished
	reads    int           // consecutive reads of that session that came promptly and were answered at once
	pause    time.Duration // after the latest miss; 0 after a hit
	resumeAt time.Duration
}

// observe records a read that produced so many replies, and reports whether to poll for the next.
func (k *lockstep) observe(session SessionID, replies int, arrived, answered time.Duration) bool {
	prompt := session == k.session && arrived-k.answered <= lockstepGap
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
	k.pause = min(max(2*k.pause, minBusyPollPause), maxBusyPollPause)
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
		now := l.e.now()
		if now-start > busyPollWindow || l.kicked.Load() {
			l.lockstep.missed(now)
			return
		}
	}
	l.lockstep.hit()
}
