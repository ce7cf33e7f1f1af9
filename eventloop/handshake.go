package eventloop

import (
	"net/netip"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/input"
)

// refusalDelay postpones the refusal of an address that keeps failing, while its challenges are not held back. Upstream's 0.3
// reconnects at once after a refusal, and would use up the ports of its host.
const refusalDelay = 500 * time.Millisecond

// prelude is what a session needs until it is authenticated.
type prelude struct {
	greeting  codec.Greeting
	hello     bool // the greeting tells the identity
	spared    bool // the challenge would have been held back if a token had been short
	failing   bool // the address keeps failing, and the challenge was not held back
	addr      netip.Addr
	heldUntil time.Duration // when the challenge is due; 0: it is not held back
	refuseAt  time.Duration // when the refusal of a wrong answer is due; 0: none is
}

// challenge sends the greeting. While some token is short, an address that has guessed too often gets it later.
// Delaying only the refusal would slow nobody down, because a guesser need not wait for it.
func (s *session) challenge() {
	s.pre.addr = addrOf(s.c.RemoteAddr())
	e := s.l.e
	if known := e.clients.Load(); !known.open() {
		hold := e.guesses.Hold(s.pre.addr, s.l.now)
		if hold > 0 && known.guessable {
			s.pre.heldUntil = s.l.now + hold
			s.l.n.held.Add(1)
			s.l.wheel.add(s, s.pre.heldUntil)
			return
		}
		s.pre.spared = hold > 0
		s.pre.failing = e.penalties.Hold(s.pre.addr, s.l.now) > 0
	}
	s.greet()
}

func (s *session) greet() {
	s.pre.heldUntil = 0
	g := &s.pre.greeting
	g.Nonce48, g.Nonce128 = processNonces.next()
	if s.pre.hello {
		g.Slot = 255
		if identity := s.l.e.cfg.Identity; identity != nil {
			var ok bool
			if g.Mode, g.Slot, g.Fingerprint, ok = identity(); !ok {
				s.failed(failedIdentity)
				s.drop()
				return
			}
		}
	}
	s.state = greeted
	out := s.wire.AppendGreeting(s.l.take(), g)
	s.write(out, 0)
	s.l.give(out)
	if s.state == greeted && s.pending() > 0 {
		s.answered(nil)
	}
}

// answered takes bytes of the answer, and of requests right behind it.
func (s *session) answered(buf []byte) {
	if s.pre.refuseAt > 0 {
		return
	}
	joined := s.pending() > 0
	if joined {
		s.keep(buf)
		if s.state != greeted {
			return
		}
		buf = s.kept.B[s.at:]
	}
	answer, n, err := s.wire.DecodeAnswer(buf)
	if err != nil {
		s.refuse(failedForm)
		return
	}
	if n == 0 {
		if !joined {
			s.keep(buf)
		}
		return
	}
	known := s.l.e.clients.Load()
	if s.pre.spared && known.guessable { // a reload has added a short token, at which this would be a free guess
		s.drop()
		return
	}
	if !known.open() {
		scratch := s.l.take()
		s.who, scratch = known.match(s.wire, &s.pre.greeting, answer, scratch)
		s.l.give(scratch)
		isStrong := s.who != nil && len(s.who.Token) >= input.StrongTokenBytes
		// Parallel connections wait out their holds together, so only this bounds the guesses. A refusal would say that the token is wrong.
		if known.guessable && !isStrong && s.l.e.guesses.Exhausted(s.pre.addr, s.l.now) {
			s.who = nil
			s.drop()
			return
		}
		if s.who == nil {
			// Guesses also count while no token is short, because a reload may add one.
			if known.mayBeGuess(s.wire, &s.pre.greeting, answer) {
				s.l.e.guesses.Failed(s.pre.addr, s.l.now)
			}
			s.refuse(failedAnswer)
			return
		}
		known.warnIfRetired(s)
	}
	if joined {
		s.at += n
	}
	s.accept()
	switch {
	case s.state != authenticated:
	case !joined:
		s.decode(buf[n:])
	case s.pending() == 0:
		s.discard()
	default:
		s.resume()
	}
}

// failed counts why a session is not authenticated, once.
func (s *session) failed(why failure) {
	if !s.counted {
		s.counted = true
		s.l.n.failed(why)
		s.debug("authentication failed", "reason", failureNames[why])
	}
}

// refuse says that authentication failed. Such answers count against the address, unless nobody can be wrong.
func (s *session) refuse(why failure) {
	s.failed(why)
	if !s.l.e.clients.Load().open() {
		s.l.e.penalties.Failed(s.pre.addr, s.l.now)
		s.l.e.failures.Warn(s.pre.addr, "reason", failureNames[why])
	}
	s.discard()
	if s.pre.failing {
		s.pre.refuseAt = s.l.now + refusalDelay
		s.l.wheel.add(s, s.pre.refuseAt)
		return
	}
	s.end(s.wire.AppendRefused(nil))
}

// accept makes the session known: from now on the Host hears of it.
func (s *session) accept() {
	if !s.l.e.lobby.leave(s) {
		s.drop()
		return
	}
	s.state = authenticated
	s.hosted = true
	s.pre = nil
	s.l.n.authenticated.Add(1)
	s.l.wheel.add(s, s.l.now+quietTimeout)
	out := s.wire.AppendAccepted(s.l.take())
	if n := s.l.e.notice.Load(); n != nil && !n.lead && n.leader != nil {
		out, _ = s.wire.AppendReply(out, &codec.Reply{Kind: codec.Notice, Leader: n.leader})
	}
	s.write(out, 0)
	s.l.give(out)
}
