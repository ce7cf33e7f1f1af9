package clienttest

import (
	"bufio"
	"errors"
	"net"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

var wire = codec.V1Places

// conn is one client connection. Its replies are buffered without limit, so the table never waits for a client.
type conn struct {
	net.Conn
	id      locktable.Session
	greeted bool // it has sent the hello; Server.mu guards it
	wake    chan struct{}
	synced  chan struct{} // the writer receives from it between writes
	done    chan struct{} // closed when nothing more is read

	mu  sync.Mutex
	out []byte
}

// sessionID names the nth connection for the table. Number 0 is the server itself.
func sessionID(n int) locktable.Session { return locktable.Session(n)<<32 | 1 }

// connections routes the table's replies.
type connections map[locktable.Session]*conn

var replyKinds = map[locktable.Kind]codec.Kind{
	locktable.Granted: codec.Granted, locktable.TimedOut: codec.TimedOut, locktable.Busy: codec.Busy, locktable.Queued: codec.Queued,
	locktable.Released: codec.Released, locktable.NotHeld: codec.NotHeld, locktable.Mismatched: codec.Mismatched,
	locktable.Extended: codec.Extended,
}

// Reply implements locktable.Sink.
func (all connections) Reply(r *locktable.Reply) {
	if c := all[r.Session]; c != nil {
		c.reply(&codec.Reply{
			Kind: replyKinds[r.Kind], Flags: codec.Flags(r.Flags), ID: r.ID, Token: uint64(r.Token), Key: r.Key,
			Place: r.Place, Ahead: r.Ahead, Age: r.Age,
		})
	}
}

func (s *Server) serve(raw net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		_ = raw.Close()
		return
	}
	s.accepted++
	c := &conn{Conn: raw, id: sessionID(s.accepted), wake: make(chan struct{}, 1), synced: make(chan struct{}), done: make(chan struct{})}
	s.conns[c.id] = c
	s.running.Go(c.write) // until the reader is done
	s.running.Go(func() { // until either side closes the connection
		defer close(c.done)
		s.read(c)
		s.update(func(now time.Duration) {
			delete(s.conns, c.id)
			s.table.Leave(now, c.id, false)
		})
	})
}

func (s *Server) read(c *conn) {
	c.send(wire.AppendGreeting(nil, &codec.Greeting{}))
	in := bufio.NewReader(c)
	if _, err := in.ReadSlice('\n'); err != nil { // the login
		return
	}
	var r codec.Request
	frames := bufio.NewScanner(in)
	frames.Split(func(buf []byte, _ bool) (int, []byte, error) {
		n, err := wire.Decode(buf, &r)
		if n == 0 {
			return 0, nil, err
		}
		return n, buf[:n], nil
	})
	for frames.Scan() {
		s.update(func(now time.Duration) { s.handle(now, c, &r) })
	}
	if bad, ok := errors.AsType[*codec.FrameError](frames.Err()); ok {
		c.send(wire.AppendFault(nil, bad.Reason))
	}
}

// handle passes one request to the table. mu is held.
func (s *Server) handle(now time.Duration, c *conn, r *codec.Request) {
	keys := locktable.KeySet(r.Set)
	if keys == nil {
		keys = append(locktable.KeySet{byte(len(r.Key))}, r.Key...)
	}
	named := &locktable.Release{Session: c.id, Token: locktable.Token(r.Token), Keys: keys}
	switch {
	case r.IsHello():
		c.greeted = true
		c.send(codec.AppendHello(nil, s.hello))
	case r.Op == codec.Release:
		s.table.Release(now, named)
	case r.Op == codec.Extend:
		s.table.Extend(now, named, r.Lease)
	case r.Op == codec.Acquire:
		a := &locktable.Acquire{
			Session: c.id, ID: r.ID, Keys: keys, Flags: locktable.Flags(r.Flags), Wait: r.Wait, Lease: r.Lease, Age: r.Age, Place: r.Place,
		}
		failed := s.inject(c, a)
		if !failed {
			s.table.Acquire(now, a)
		}
	}
}

func (c *conn) reply(r *codec.Reply) {
	frame, _ := wire.AppendReply(nil, r)
	c.send(frame)
}

func (c *conn) send(frame []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.out = append(c.out, frame...)
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// sync returns when a client on a net.Pipe has processed all earlier replies. A pipe has no buffer, and a broker reads again
// only after it has processed the previous read. So the writer is made to flush the replies, then a keep-alive in a write of
// its own, and to come back from that.
func (c *conn) sync() {
	for range 3 {
		select {
		case c.synced <- struct{}{}:
		case <-c.done:
		}
	}
}

func (c *conn) write() {
	for open := true; open; {
		select {
		case <-c.wake:
		case <-c.synced:
			c.send(wire.AppendKeepAlive(nil))
		case <-c.done:
			open = false
			_ = c.SetWriteDeadline(time.Now().Add(time.Second)) // Server.close no longer knows this connection
		}
		c.mu.Lock()
		out := c.out
		c.out = nil
		c.mu.Unlock()
		if len(out) > 0 {
			_, _ = c.Write(out) // the reader notices a broken connection
		}
	}
	_ = c.Close()
}
