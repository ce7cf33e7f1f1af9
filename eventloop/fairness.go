package eventloop

import (
	"math"
	"net"
	"os"
	"syscall"
	"time"

	"github.com/panjf2000/gnet/v2"
	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/codec"
)

// In one pass a loop reads every connection that is ready, so a request can wait for all the work of a pass. That work is bounded:
// a read is decoded only up to the session's share, and the rest is deferred. Deferred sessions take turns, a few per pass.
//
// A round of turns can take seconds, which a lease may not have. So a session that has deferred a release or a renewal also joins a
// second line. The lines get turns alternately, so neither starves the other, and a session's requests stay in order.
const (
	passRequests  = 8192             // requests per pass that are shared out among the sessions
	shareLeast    = 8                // requests of one read, however many sessions there are
	turnsRequests = 512              // deferred requests per pass and line
	passReplies   = 2048             // replies after which the loop polls before it writes more
	turnsPause    = time.Millisecond // before the next turn, when the Host has no room

	// gnet cannot stop reading. Beyond these sizes nothing is deferred, so that TCP slows the sender to the pace of decoding.
	maxDeferred     = 64 << 10            // bytes of one session
	maxDeferredLoop = maxKeptLoop * 3 / 4 // bytes of all
)

// The lines of deferred sessions.
const (
	holders  = iota // those that have deferred a release or a renewal
	everyone        // all of them
	lineCount
)

// turns is a loop's state for work that continues in the next pass.
type turns struct {
	lines   [lineCount][]*session
	line    int           // that had the last turn
	peeked  codec.Request // scratch of noticeHolder
	serving bool          // a deferred session has its turn
	replies int           // taken since the last read

	// gnet runs tasks that were queued by tasks before it polls again. A byte on the doorbell, a socket pair whose other end is
	// enrolled in the loop, arrives in line with the clients' requests instead.
	doorbell *os.File
	rung     bool
	rings    gnet.Runnable
	timer    *time.Timer // runs rings
}

// fitDoorbell enrolls l's doorbell. gnet picks a loop without connections for it, and OnOpen binds l to that loop.
func (l *loop) fitDoorbell() error {
	syscall.ForkLock.RLock()
	fds, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM, 0)
	if err == nil {
		unix.CloseOnExec(fds[0])
		unix.CloseOnExec(fds[1])
	}
	syscall.ForkLock.RUnlock()
	if err != nil {
		return os.NewSyscallError("socketpair", err)
	}
	l.turns.doorbell = os.NewFile(uintptr(fds[0]), "doorbell")
	inside := os.NewFile(uintptr(fds[1]), "doorbell")
	c, err := net.FileConn(inside)
	_ = inside.Close()
	if err == nil {
		_, err = l.e.gnet.EnrollContext(c, l)
	}
	return err
}

// ring has nextPass called after the loop has polled.
func (l *loop) ring() {
	if l.turns.rung {
		return
	}
	_, err := l.turns.doorbell.WriteString("\n")
	l.turns.rung = err == nil
	if err != nil {
		l.runLater(&l.turns.timer, turnsPause, l.turns.rings)
	}
}

// kickedToWrite writes replies, unless a chain of kicks has kept the loop from reading for too long.
func (l *loop) kickedToWrite() {
	if l.turns.replies >= passReplies {
		l.ring()
		return
	}
	l.writeReplies()
}

// nextPass continues what earlier passes have left.
func (l *loop) nextPass() {
	t := &l.turns
	t.rung, t.replies = false, 0
	l.writeReplies()
	for left := turnsRequests; left > 0 && len(t.lines[everyone]) > 0; left -= max(l.share(), repliesPerWrite) {
		for range lineCount {
			if s := t.next(); s != nil && !s.takeTurn() {
				l.runLater(&t.timer, turnsPause, t.rings)
				return
			}
		}
	}
	if len(t.lines[everyone]) > 0 {
		l.ring()
	}
}

// next takes the first deferred session out of the line whose turn it is, or returns nil. The lines alternate across passes too, so
// that they share the room of a Host that takes only one turn at a time.
func (t *turns) next() *session {
	t.line = (t.line + 1) % lineCount
	line := &t.lines[t.line]
	for len(*line) > 0 {
		s := (*line)[0]
		(*line)[0] = nil
		*line = (*line)[1:]
		s.inLine[t.line] = false
		if s.deferred { // else it has been served since it joined
			return s
		}
	}
	return nil
}

// takeTurn decodes some of what s has deferred, and reports whether the Host had room for it.
func (s *session) takeTurn() bool {
	t := &s.l.turns
	s.deferred = false
	t.serving = true
	s.resume()
	t.serving = false
	return !s.blocked
}

// share is one session's part of the requests of a pass.
func (l *loop) share() int {
	sessions := max(len(l.places)-len(l.free), 1)
	return max(passRequests/sessions, shareLeast)
}

// quota is how many frames of so many bytes a session may decode now.
func (l *loop) quota(bytes int) int {
	switch {
	case !l.mayDefer(bytes):
		return math.MaxInt
	case l.turns.serving:
		return max(l.share(), repliesPerWrite)
	}
	return l.share()
}

func (l *loop) mayDefer(bytes int) bool { return bytes <= maxDeferred && l.kept <= maxDeferredLoop }

// deferRest holds what s has not decoded until its next turn.
func (s *session) deferRest() {
	t := &s.l.turns
	s.deferred = true
	s.frameStart, s.frameSpent = 0, 0
	s.join(everyone)
	if len(t.lines[everyone]) == 1 {
		s.l.ring()
	}
}

// join puts s at the end of a line, unless it is in it.
func (s *session) join(line int) {
	t := &s.l.turns
	if !s.inLine[line] {
		s.inLine[line] = true
		t.lines[line] = append(t.lines[line], s)
	}
}

// noticeHolder has s join the holders' line if it has deferred a release or a renewal. It passes each other frame only once.
func (s *session) noticeHolder() {
	r := &s.l.turns.peeked
	s.unseen = min(s.unseen, s.pending())
	for s.deferred && !s.inLine[holders] && s.unseen > 0 {
		n, err := s.wire.Decode(s.kept.B[len(s.kept.B)-s.unseen:], r)
		switch {
		case n == 0 || err != nil:
			return
		case r.Op == codec.Release || r.Op == codec.Extend:
			s.join(holders)
		default:
			s.unseen -= n
		}
	}
}

// catchUp decodes out of turn if too much is deferred.
func (s *session) catchUp() {
	if s.deferred && !s.l.mayDefer(s.pending()) {
		s.deferred = false
		s.resume()
	}
}
