package eventloop

import "time"

// A lone client that waits for each reply spends part of every round trip on waking the loop. So after a reply the loop briefly
// polls that client's socket instead of sleeping. It does not poll for several connections, for a pipeline, or while a reply waits
// for a commit: there the clients or the other members need the core.
const (
	busyPollWindow  = 100 * time.Microsecond // the longest poll, and the longest time from a reply to a prompt request
	lockstepReads   = 16                     // reads in lockstep before polling starts
	lockstepReplies = 2                      // the most replies to one read: an acquire may follow a release without a pause

	// A poll reads the socket itself, which saves two system calls per request. The loop's other sockets and tasks wait meanwhile.
	directReadTime  = 300 * time.Microsecond // after which a poll leaves the reading to gnet
	directReadBytes = 4 << 10                // more than any frame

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
	buf      [directReadBytes]byte
}

// observe records a read that produced so many replies, and reports whether to poll for the next.
func (k *lockstep) observe(session SessionID, replies int, arrived, answered time.Duration) bool {
	sameSession := session == k.session
	prompt := arrived-k.answered <= busyPollWindow
	answeredAtOnce := replies > 0 && replies <= lockstepReplies
	k.session = session
	k.answered = answered
	switch {
	case !sameSession:
		k.reads = 0
		return false
	case !prompt, !answeredAtOnce:
		k.reads = max(k.reads-lockstepReads, 0) // one late or gathered read must not end a long lockstep
		return false
	}
	k.reads = min(k.reads+1, 2*lockstepReads)
	return k.established() && answered >= k.resumeAt
}

func (k *lockstep) established() bool { return k.reads >= lockstepReads }

func (k *lockstep) hit() { k.pause = 0 }

func (k *lockstep) missed(now time.Duration) {
	spent := now - k.answered
	k.pause = min(max(2*k.pause, missPenalty*spent), maxBusyPollPause)
	k.resumeAt = now + k.pause
}

// busyPoll runs after a read of s has been handled. While s is in lockstep, it reads and handles further requests for directReadTime,
// and then waits until s is readable, so that gnet does not sleep. It returns early if a poll misses or other replies are due.
func (l *loop) busyPoll(s *session) {
	if !l.e.cfg.BusyPoll {
		return
	}
	directUntil := l.now + directReadTime
	for s.state == authenticated { // otherwise its descriptor may be closed
		now := l.e.now()
		worthwhile := l.lockstep.observe(s.id, l.turns.replies, l.now, now)
		if !worthwhile {
			return
		}
		direct := now < directUntil && !l.kicked.Load()
		data := l.awaitRequest(s.c.Fd(), direct)
		if len(data) == 0 {
			return
		}
		l.received(s, data)
	}
}

// awaitRequest polls fd for at most busyPollWindow, and returns what it has read, if direct. An end of the stream or an error stays
// for gnet to find: a socket that has failed is readable, and reads as ended.
func (l *loop) awaitRequest(fd int, direct bool) []byte {
	k := &l.lockstep
	for {
		n, ready := 0, false
		if direct {
			n, ready = readNow(fd, k.buf[:])
		} else {
			ready = readable(fd)
		}
		if ready {
			k.hit()
			return k.buf[:n]
		}
		yieldCore() // the client may be waiting for this core
		now := l.e.now()
		if now-k.answered > busyPollWindow || l.kicked.Load() {
			k.missed(now)
			return nil
		}
	}
}
