package eventloop

import (
	"time"

	"github.com/panjf2000/gnet/v2"
	"github.com/valyala/bytebufferpool"
	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/codec"
)

// state is how far a session has come. It only rises.
type state uint8

const (
	opening       state = iota // TLS handshake under way, or the challenge held back
	greeted                    // the greeting is written, the answer is not complete
	authenticated              // its frames are decoded
	faulted                    // a bad frame came: nothing more is decoded, what is in flight is answered
	lingering                  // all that is due was given to Write; the peer may take it
	gone                       // gnet has closed the connection
)

// session is one connection. All of it belongs to the loop.
type session struct {
	l     *loop
	c     gnet.Conn // not touched once state is gone
	id    SessionID
	wire  codec.Wire
	state state

	hosted  bool // the Host knows of it and was not yet told Disconnected
	blocked bool // in l.blocked: Host had no room for the frame at the front of kept
	slow    bool // back-pressure: more than maxUnwritten replies unwritten
	shut    bool // our half is shut
	forsake bool // what is kept is not carried out at the end
	listed  bool // in l.stalled
	turned  bool // one too many: it is closed when its TLS handshake is done
	counted bool // its failure to authenticate
	met     bool // its first frame was looked at

	deferred bool            // what is kept waits for its turn: see fairness.go
	inLine   [lineCount]bool // in l.turns.lines
	unseen   int             // bytes at the end of kept that noticeHolder has not passed

	wantsHello   bool
	wantsMembers bool
	helloSeen    uint32 // Engine.helloChanges at the last hello

	reason codec.Reason // faulted
	who    *Client      // whose token it authenticated with; nil on an open server
	pre    *prelude     // until it is authenticated
	tls    *secure      // nil on plain TCP

	// kept[at:] is what arrived and is not decoded: an unfinished frame, or, while held, anything.
	kept *bytebufferpool.ByteBuffer
	at   int

	frameStart time.Duration // when the first byte of the unfinished frame came; 0: none, or held
	frameSpent time.Duration // what of the frame's time was spent before it was held

	run     []byte // replies gathered and not yet written; nil: not in l.dirty
	replies int    // how many
	urgent  bool   // a grant among them
	granted int    // the first of them in l.granted, or one of another session before it
	offered uint64 // bytes given to Write so far
	stall   *stall // nil while the kernel has taken them all

	opened    time.Duration
	lastWrite time.Duration
	deadline  time.Duration // of faulted and lingering

	before, behind   *session // lobby, as are the next two
	row              *row
	evicted          bool
	nextDue, prevDue *session // wheel
	tick             int      // where on it; 0: not
}

func (s *session) takesReplies() bool { return s.state == authenticated || s.state == faulted }

func (s *session) ending() bool { return s.state >= lingering }

// held says that what arrives is kept undecoded.
func (s *session) held() bool { return s.blocked || s.slow || s.deferred }

// arrived takes bytes as they came from the socket.
func (s *session) arrived(buf []byte) {
	if s.ending() {
		return // read and forgotten, so that the close is no reset
	}
	if s.tls != nil {
		s.tls.arrived(buf)
		return
	}
	s.feed(buf)
}

// feed takes bytes of the wire. buf is borrowed.
func (s *session) feed(buf []byte) {
	switch s.state {
	case opening:
		s.keep(buf)
	case greeted:
		s.answered(buf)
	case authenticated:
		if s.slow {
			s.measure() // there may be room since the last poll
			if s.state != authenticated {
				return
			}
		}
		s.decode(buf)
		s.catchUp()
		s.noticeHolder()
	}
}

// decode decodes what is kept, then buf where it lies, and keeps the rest.
func (s *session) decode(buf []byte) {
	if s.held() {
		s.keep(buf)
		return
	}
	if old := s.pending(); old > 0 {
		// A frame straddles two reads: enough of buf is copied to put it together.
		n := min(max(s.wire.MaxFrameBytes()+1-old, 0), len(buf))
		if s.keep(buf[:n]); s.state != authenticated {
			return
		}
		taken := s.consume(s.kept.B[s.at:])
		if s.state != authenticated {
			return
		}
		if s.held() {
			s.at += taken
			s.keep(buf[n:])
			return
		}
		if taken < old {
			if n < len(buf) {
				s.fault(codec.BadRequest, s.kept.B[s.at:]) // no frame of the wire is that long
			}
			return
		}
		buf = buf[taken-old:] // what else was copied is decoded in place
		s.discard()
	}
	taken := s.consume(buf)
	if s.state != authenticated {
		return
	}
	s.frameStart = 0
	if taken == len(buf) {
		return
	}
	s.keep(buf[taken:])
	if !s.held() && s.state == authenticated {
		s.frameStart = s.l.now
		s.l.wheel.add(s, s.l.now+frameTimeout)
	}
}

// consume hands over the frames at the start of buf and returns how many bytes they took. It ends at an unfinished frame,
// at one for which Host has no room, at one that is a fault, and when the session's quota is used up.
func (s *session) consume(buf []byte) (taken int) {
	l, r := s.l, &s.l.request
	requests := uint64(0)
	if !s.met && len(buf) > 0 {
		s.met = true
		s.suspect(buf, false)
	}
	for quota := l.quota(len(buf)); taken < len(buf); quota-- {
		if quota == 0 {
			s.deferRest()
			break
		}
		n, err := s.wire.Decode(buf[taken:], r)
		if err != nil {
			reason := codec.BadRequest
			if fe, ok := err.(*codec.FrameError); ok {
				reason = fe.Reason
			}
			s.fault(reason, buf[taken:])
			break
		}
		if n == 0 {
			break
		}
		if s.takesHello(r) {
			s.wantsMembers = r.WantsMembers()
			if s.writeHello(); s.state != authenticated {
				break
			}
		} else if r.Op != codec.KeepAlive {
			if s.who != nil && !s.who.mayUse(r) {
				if !s.foreign(r, buf[taken:]) {
					s.block()
				}
				break
			}
			r.Client = s.name()
			l.handed = true // even a refusal: Flush wakes the one who makes room
			if !l.e.cfg.Host.Request(s.id, r) {
				s.block()
				break
			}
			requests++
			if l.ahead++; l.ahead == flushAfter {
				l.flushHost()
			}
		}
		taken += n
	}
	l.n.requests.Add(requests)
	return taken
}

// block has the frame at the front of what is kept offered again at the next kick.
func (s *session) block() {
	s.l.n.paused.Add(1)
	s.frameStart, s.frameSpent = 0, 0
	s.blocked = true
	s.l.blocked = append(s.l.blocked, s)
}

// resume decodes what was kept while the session was held.
func (s *session) resume() {
	if s.state != authenticated || s.held() {
		return
	}
	spent := s.frameSpent
	s.frameSpent = 0
	if s.pending() == 0 {
		return
	}
	taken := s.consume(s.kept.B[s.at:])
	if s.state != authenticated {
		return
	}
	s.at += taken
	if s.pending() == 0 {
		s.discard()
		return
	}
	s.noticeHolder()
	if !s.held() {
		if taken > 0 {
			spent = 0
		}
		s.frameStart = s.l.now - spent
		s.l.wheel.add(s, s.frameStart+frameTimeout)
	}
}

// write gives plain bytes to the socket layer, which may close the connection at once: state is then gone. b is the
// caller's again. false: nothing of it was taken.
func (s *session) write(b []byte, replies int) bool {
	if len(b) == 0 || s.ending() {
		return false
	}
	if s.tls != nil {
		b = s.tls.seal(b)
	}
	return s.send(b, replies)
}

// send is write below TLS.
func (s *session) send(b []byte, replies int) bool {
	s.offered += uint64(len(b))
	s.lastWrite = s.l.now
	if _, err := s.c.Write(b); err != nil { // it has closed the connection already
		return false
	}
	s.l.n.wrote(len(b), replies)
	if s.state != gone && (s.stall != nil || s.c.OutboundBuffered() > 0) {
		s.unsent(len(b), replies)
	}
	return true
}

// flush writes the replies that were gathered. A grant that nobody can read any more is given back: the client's stream may have ended
// behind its request, or while it waited, and the loop has not read that yet. Then the session ends at once, before its next waiter gets
// the key in vain.
func (s *session) flush() {
	if s.replies == 0 {
		return
	}
	b, n := s.run, s.replies
	s.run, s.replies = s.run[:0], 0
	if s.urgent && !s.ending() && endedByPeer(s.c.Fd()) {
		s.undelivered()
		s.readRest()
		s.drop()
	} else if !s.write(b, n) {
		s.undelivered()
	}
	s.granted = len(s.l.granted)
}

// readRest takes what had arrived before a connection broke: the kernel keeps it, and releases among it count.
func (s *session) readRest() {
	if s.l.rest == nil {
		s.l.rest = make([]byte, 64<<10)
	}
	for s.state == authenticated && !s.forsake {
		n, err := unix.Read(s.c.Fd(), s.l.rest)
		if err == unix.EINTR {
			continue
		}
		if n <= 0 {
			return
		}
		s.arrived(s.l.rest[:n])
	}
}

// undelivered gives the grants back that were gathered since the last flush.
func (s *session) undelivered() {
	for _, g := range s.l.granted[s.granted:] {
		if g.s == s {
			s.l.giveBack(s.id, g.r)
		}
	}
}

// fault ends decoding at a bad frame, which buf starts with: the Host answers what is in flight and then says Left.
func (s *session) fault(reason codec.Reason, buf []byte) {
	s.l.n.faults[reason].Add(1)
	s.debug("malformed frame", "reason", reason.String(), "frame", firstBytes(buf))
	s.suspect(buf, true)
	s.state, s.reason = faulted, reason
	s.deadline = s.l.now + leaveTimeout
	s.frameStart = 0
	s.discard()
	s.l.wheel.add(s, s.deadline)
	s.l.handed = true
	s.l.e.cfg.Host.Leave(s.id)
}

// left writes the farewell of a bad frame. To a session that did not ask it says that more answers are held back for it
// than may be: it is closed as slow.
func (s *session) left() {
	switch s.state {
	case faulted:
		s.end(s.wire.AppendFault(nil, s.reason))
	case authenticated:
		s.l.n.slow.Add(1)
		s.debug("connection closed: too many replies are pending")
		s.drop()
	}
}

// end closes in order: last is the last that is written; then the peer has lingerTimeout to take it all. Our half is shut
// as soon as the kernel has everything, and what arrives is read and forgotten: a close with unread bytes would be a
// reset, which can destroy what the peer has not read yet.
func (s *session) end(last []byte) {
	if s.ending() {
		return
	}
	s.flush()
	s.write(last, 0)
	if s.tls != nil && !s.ending() {
		s.part()
		s.tls.closeNotify()
	}
	if s.ending() {
		return
	}
	s.state = lingering
	s.deadline = s.l.now + lingerTimeout
	s.l.wheel.add(s, s.deadline)
	s.retire()
	if s.stall == nil {
		s.shutWrite()
	}
}

// part lets others have the session's place. It comes before the end that the peer reads, who may connect again at once.
func (s *session) part() {
	if s.stall == nil {
		s.l.e.lobby.part(s)
	}
}

func (s *session) shutWrite() {
	if !s.shut {
		s.shut = true
		s.part()
		_ = unix.Shutdown(s.c.Fd(), unix.SHUT_WR)
	}
}

// drop closes at once. What gnet still has is flushed as far as the kernel takes it.
func (s *session) drop() {
	if s.state != gone {
		_ = s.l.el.Close(s.c)
	}
}

// closed is OnClose. The connection is not touched any more.
func (s *session) closed() {
	if s.state == gone {
		return
	}
	unauthenticated := s.state < authenticated
	first := !s.ending()
	s.state = gone
	s.l.wheel.remove(s)
	s.l.e.lobby.closed(s)
	if s.tls != nil {
		s.tls.kill()
	}
	if unauthenticated {
		s.failed(failedLeft)
	}
	if first {
		s.retire()
	} else if !s.hosted {
		s.vacate()
	}
}

// retire is called once, when nothing more will be written.
func (s *session) retire() {
	s.frameStart = 0
	if !s.blocked {
		s.salvage()
	}
}

// salvage carries out what a session sent before its end: its releases, always, waiting for room if need be; acquires are
// left out, since nobody could read their grants. Then the Host is told that it is gone.
func (s *session) salvage() {
	l := s.l
	for s.hosted && !s.forsake && s.pending() > 0 {
		n, err := s.wire.Decode(s.kept.B[s.at:], &l.request)
		if err != nil || n == 0 {
			break
		}
		if l.request.Op == codec.Release && (s.who == nil || s.who.mayUse(&l.request)) {
			l.request.Client = s.name()
			l.handed = true
			if !l.e.cfg.Host.Request(s.id, &l.request) {
				s.block()
				return
			}
		}
		s.at += n
	}
	s.discard()
	if s.hosted {
		s.hosted = false
		l.handed = true
		l.e.cfg.Host.Disconnected(s.id)
	}
	if s.state == gone {
		s.vacate()
	}
}

func (s *session) vacate() {
	s.l.vacate(s)
	s.l.e.n.live.Add(-1)
}
