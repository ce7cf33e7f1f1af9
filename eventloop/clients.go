package eventloop

import (
	"bytes"
	"crypto/subtle"
	"log/slog"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/penalty"
)

// Client is who may use the server: whoever has the token.
type Client struct {
	Token    []byte
	Name     string   // goes with every request; "-": none
	Prefixes []string // beginnings of the keys that it may use; none: all keys
	Retired  bool     // the token works, but the log names who still uses it
}

// listenerName stands for all client listeners in the log.
const listenerName = "lock"

// nameless is the name of clients that have none, as all of an open server.
const nameless = "-"

// mayUse says whether every key of a request begins as it must. A join that is called off acquires nothing, whatever its key:
// clients ask with one whether a server knows places (PROTOCOL.md section 10).
func (c *Client) mayUse(r *codec.Request) bool {
	if len(c.Prefixes) == 0 || r.CallsOff() {
		return true
	}
	if r.Set == nil {
		return r.Key == nil || c.mayUseKey(r.Key)
	}
	for rest := r.Set; len(rest) > 0; rest = rest[1+int(rest[0]):] {
		if !c.mayUseKey(rest[1 : 1+int(rest[0])]) {
			return false
		}
	}
	return true
}

func (c *Client) mayUseKey(key []byte) bool {
	for _, p := range c.Prefixes {
		if strings.HasPrefix(string(key), p) { // copies nothing
			return true
		}
	}
	return false
}

// clients is one value of SetClients; it is never changed.
type clients struct {
	list      []Client
	guessable bool         // some token is short
	retired   *penalty.Log // new with each value, so that a reload names every address again
	withdrawn []Client     // tokens that reloads have removed, the latest first
}

func newClients(list []Client, log *slog.Logger) *clients {
	c := &clients{retired: penalty.NewRetiredLog(log, listenerName)}
	for _, one := range list {
		one.Token = bytes.Clone(one.Token)
		c.list = append(c.list, one)
		c.guessable = c.guessable || len(one.Token) < input.StrongTokenBytes
	}
	return c
}

// warnIfRetired logs an authenticated session whose token is retired.
func (c *clients) warnIfRetired(s *session) {
	if s.who.Retired {
		c.retired.Warn(addrOf(s.c.RemoteAddr()), "name", s.who.Name)
	}
}

// open says whether nobody needs a token.
func (c *clients) open() bool { return len(c.list) == 0 }

// match finds whose token an answer was made with, nil: nobody's, in a time that tells neither whose nor where it differs.
func (c *clients) match(w codec.Wire, g *codec.Greeting, answer, scratch []byte) (who *Client, used []byte) {
	return matchAmong(c.list, w, g, answer, scratch)
}

func matchAmong(list []Client, w codec.Wire, g *codec.Greeting, answer, scratch []byte) (who *Client, used []byte) {
	found, which := 0, 0
	for i := range list {
		scratch = w.AppendAnswer(scratch[:0], list[i].Token, g)
		equal := subtle.ConstantTimeCompare(scratch, answer)
		which = subtle.ConstantTimeSelect(equal, i, which)
		found |= equal
	}
	if found == 0 {
		return nil, scratch
	}
	return &list[which], scratch
}

// now finds a client that has authenticated earlier; nil: its connection is closed. So is that of one whose name has changed: under the
// new name it could not release what it holds.
func (c *clients) now(who *Client) *Client {
	for i := range c.list {
		if who != nil && subtle.ConstantTimeCompare(c.list[i].Token, who.Token) == 1 && c.list[i].Name == who.Name {
			return &c.list[i]
		}
	}
	return nil
}

// SetClients replaces the clients; none: an open server. Connections of clients that are gone, or have another name, are
// closed, and so are those that had no token when there are some now. Tokens are copied.
func (e *Engine) SetClients(list []Client) {
	known := newClients(list, e.log)
	known.withdrawn = e.clients.Load().withdrawnBy(list)
	e.clients.Store(known) // before the loops look: a session that authenticates meanwhile is seen by one or the other
	e.onLoops(func(l *loop) {
		for _, s := range l.sessions() {
			if !s.takesReplies() || s.who == nil && known.open() {
				continue
			}
			if s.who = known.now(s.who); s.who == nil {
				l.n.revoked.Add(1)
				s.forsake = true
				s.end(nil)
				continue
			}
			known.warnIfRetired(s)
		}
	})
}

// name is what goes with the requests of a session.
func (s *session) name() string {
	if s.who == nil {
		return nameless
	}
	return s.who.Name
}

// foreign refuses a request for a key that is not the client's, and ends the session. false: the Host has no room, and it must come again.
func (s *session) foreign(r *codec.Request, frame []byte) bool {
	if now := s.l.now; s.l.foreignAt == 0 || now-s.l.foreignAt >= time.Second { // one that does it all the time does not fill the log
		s.l.foreignAt = now
		key := r.Key
		if r.Set != nil {
			key = r.Set
		}
		s.l.e.log.Warn("connection closed: the client requested a key outside its prefixes", "name", s.who.Name,
			"client", s.c.RemoteAddr().String(), "key", string(key), "prefixes", s.who.Prefixes)
	}
	if len(s.wire.AppendFault(nil, codec.BadKey)) == 0 { // wire 3 says it of the request, or not at all
		*r = codec.Request{Op: codec.Reject, ID: r.ID, Reason: codec.BadKey, Client: s.name()}
		s.l.handed = true
		if !s.l.e.cfg.Host.Request(s.id, r) {
			return false
		}
	}
	s.fault(codec.BadKey, frame)
	return true
}
