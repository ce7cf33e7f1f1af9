package httpapi

import (
	"net"
	"time"

	"github.com/ticketing-go/ticketing/internal/busypoll"
	"github.com/ticketing-go/ticketing/internal/rawio"
)

// A lone caller that waits for each response spends part of every round trip on waking this process. So while one connection is
// the only one that speaks, and its requests follow the responses promptly, its goroutine polls the socket instead of sleeping.

const (
	// busyPollWindow is the longest poll, and the longest time from a response to a prompt request. It suits an interpreted client.
	busyPollWindow = 250 * time.Microsecond
	// maxAwake is how long a connection polls before its next ordinary read. Go may notice no other socket until one of those waits.
	maxAwake = time.Millisecond
)

// poller reads the beginning of each request of one connection. The zero value is ready.
type poller struct {
	lockstep busypoll.Lockstep
	arrived  time.Duration // when the latest read returned
	woke     time.Duration // the same, for a read that was not a poll
	isAlone  bool          // no other connection has spoken between the last two reads
}

// read is conn.Read. Since the previous read, the connection has sent so many replies, and it owes no other; otherwise pass 0.
func (p *poller) read(a *API, conn net.Conn, b []byte, replies int) (int, error) {
	if !a.cfg.BusyPoll || !rawio.ReadsArrived(conn) {
		return conn.Read(b)
	}
	if p.shouldPoll(replies, time.Since(a.started)) {
		if n, err := p.poll(a, conn, b); n > 0 || err != nil {
			p.heard(a)
			return n, err
		}
	}
	n, err := conn.Read(b)
	p.heard(a)
	p.woke = p.arrived
	return n, err
}

func (p *poller) shouldPoll(replies int, now time.Duration) bool {
	if now-p.arrived > busyPollWindow { // the reply has waited, so a disk or another member may need the core
		replies = 0
	}
	last := busypoll.Read{WasExpected: p.isAlone, Replies: replies, Arrived: p.arrived, Answered: now}
	return p.lockstep.Observe(last, busyPollWindow) && now-p.woke < maxAwake
}

// poll returns 0 and no error if no input arrives within busyPollWindow.
func (p *poller) poll(a *API, conn net.Conn, b []byte) (int, error) {
	for {
		n, err := rawio.ReadArrived(conn, b)
		if n > 0 || err != nil {
			p.lockstep.Hit()
			return n, err
		}
		busypoll.YieldCore()
		now := time.Since(a.started)
		if p.lockstep.Waited(now) > busyPollWindow {
			p.lockstep.Missed(now)
			return 0, nil
		}
	}
}

// endLockstep records a caller whose requests no poller reads.
func (a *API) endLockstep() { a.lastSpeaker.Store(nil) }

func (p *poller) heard(a *API) {
	p.arrived = time.Since(a.started)
	p.isAlone = a.lastSpeaker.Swap(p) == p
}
