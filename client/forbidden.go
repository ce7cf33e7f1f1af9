package client

import (
	"errors"
	"time"

	"github.com/ticketing-go/ticketing/codec"
)

const (
	// forbiddenTime is how long a key is not asked for again that the server has refused: each time costs a connection that
	// all callers share. So long does a client need to notice that its token may use more keys now.
	forbiddenTime = 10 * time.Second
	// maxForbidden is how many such keys are remembered.
	maxForbidden = 1024
	// leaveTime is what a server gives requests before a bad frame to be decided. If that was too short, it ends the connection
	// without their answers.
	leaveTime = 5 * time.Second
)

var errForbidden = errors.New("the server rejected the key; check the key prefixes allowed for this client token")

// question is the oldest frame of a request that has no answer yet, on the connection that it was sent on. A request has one at
// a time: copies are sent when the one before was answered.
type question struct {
	session *session // nil: there is none
	number  uint64   // among the frames of that session, from 1
	asked   instant
}

// ask notes that a frame of r is written on s.
func (s *session) ask(r *request, now instant) {
	s.frames++
	if r.question.session == s { // it is called off before its answer
		return
	}
	r.drop()
	r.question = question{s, s.frames, now}
	if slots := s.slots(r); slots > 0 {
		if s.inFlight == 0 {
			s.quietSince = now
			s.checkBy(&s.alarm, now+silenceLimit)
		}
		s.inFlight += slots
	}
}

// drop forgets a frame that nobody answers for any more.
func (r *request) drop() {
	if s := r.question.session; s != nil {
		if s.dropped == 0 || r.question.number < s.dropped {
			s.dropped = r.question.number
		}
		if s.inFlight -= s.slots(r); s.sendable() {
			s.ring()
		}
	}
	r.question = question{}
}

// answeredOn notes that a server has answered r on s.
func (r *request) answeredOn(s *session) {
	s.quietSince, s.lastAnswer = s.readAt, s.readAt
	s.excuses = 0
	if s.leads() && !s.ended { // what is read after the end says nothing of now
		s.leaderGone = 0
	}
	if r.question.session == s {
		if r.question.asked == r.first { // a copy can cross the reply to an earlier frame
			s.roundTrip = min(s.roundTrip, s.readAt-r.first)
		}
		s.inFlight -= s.slots(r)
		r.question = question{}
	}
}

// forbid finds out whose key the server has refused, ends that request, and remembers the key, so that the others on the
// connection are disturbed once. The refusal names no key (PROTOCOL.md section 2). But the server has answered all frames
// before the bad one and read none behind it: where it knows places, the bad one is the first without an answer. A strict
// server does not answer who waits, so that only a request that was alone can be blamed. mu is held.
func (s *session) forbid() (found bool) {
	var first *request
	open := len(s.orphans)
	look := func(r *request) {
		if r.question.session != s {
			return
		}
		if open++; first == nil || r.question.number < first.question.number {
			first = r
		}
	}
	for _, r := range s.acquires {
		look(r)
	}
	for _, r := range s.tokens {
		look(r)
	}
	switch {
	case first == nil || !s.places && open > 1:
		for _, r := range s.tokens {
			r.suspect = true
		}
		return false
	case s.dropped != 0 && s.dropped < first.question.number || s.now()-first.question.asked >= leaveTime:
		return false // perhaps it was another one: all are sent again, and the next refusal tells
	}
	s.remember(first.allKeys())
	if s.places || first.op != codec.Acquire { // a strict server leaves acquires in doubt, whatever it says
		s.refuse(first)
	}
	return true
}

// remember has a key refused for a while without asking. mu is held.
func (b *Broker) remember(key string) {
	now := b.now()
	for k, until := range b.forbidden {
		if now >= until || len(b.forbidden) >= maxForbidden {
			delete(b.forbidden, k)
		}
	}
	b.forbidden[key] = now + forbiddenTime
}

// isForbidden says whether the server has refused this key just now. mu is held.
func (b *Broker) isForbidden(key string) bool {
	if len(b.forbidden) == 0 {
		return false
	}
	until, known := b.forbidden[key]
	return known && b.now() < until
}

// refuse ends a request whose key the client token may not use. An acquire that has had a place was allowed before: then a
// grant of that time may still be on its way.
func (b *Broker) refuse(r *request) {
	if r.place != 0 {
		b.finish(r, ErrIndeterminate, errForbidden)
		return
	}
	b.finish(r, ErrForbidden, errForbidden)
}
