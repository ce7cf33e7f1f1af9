package ceiling

import (
	"github.com/panjf2000/gnet/v2"

	"github.com/ticketing-go/ticketing/codec"
)

// relay hands one key round among connections, in the order in which they asked: one read, and two writes. It looks nothing up,
// checks no token and knows no time, so that what a lock table hands over in a second can be held against it.
type relay struct {
	wire        codec.Wire
	holder      *session // nil: nobody
	first, last *session // who waits
	out         []byte
}

// waiter is what a relay knows of a session. It asks for one key at a time.
type waiter struct {
	c    gnet.Conn // nil: closed
	next *session
	asks bool
	id   uint64
	key  []byte
}

// heard takes a request, and says whether its answer is due at once.
func (r *relay) heard(ss *session, q *codec.Request) bool {
	switch {
	case q.Op == codec.Release:
		r.pass()
		return true
	case q.Op != codec.Acquire || ss.asks:
		return false
	}
	ss.asks, ss.id, ss.key = true, q.ID, append(ss.key[:0], q.Key...)
	if r.first == nil {
		r.first = ss
	} else {
		r.last.next = ss
	}
	r.last = ss
	if r.holder == nil {
		r.pass()
	}
	return false
}

// pass gives the key to the next one whose connection lives. Its grant is written at once: ahead of the answer to who gave it back, as
// the product does.
func (r *relay) pass() {
	r.holder = nil
	for r.holder == nil && r.first != nil {
		ss := r.first
		r.first, ss.next, ss.asks = ss.next, nil, false
		if ss.c == nil {
			continue
		}
		r.holder = ss
		ss.granted++
		r.out, _ = r.wire.AppendReply(r.out[:0], &codec.Reply{Kind: codec.Granted, ID: ss.id, Token: ss.granted<<8 | ss.index, Key: ss.key})
		ss.c.Write(r.out)
	}
}

// OnClose passes on what a connection held.
func (s *server) OnClose(c gnet.Conn, _ error) gnet.Action {
	if ss, ok := c.Context().(*session); ok && s.relay != nil {
		ss.c = nil
		if s.relay.holder == ss {
			s.relay.pass()
		}
	}
	return gnet.None
}
