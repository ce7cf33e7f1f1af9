package faulty

import (
	"bufio"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"time"
)

// Server is one listener and its connections.
type Server struct {
	listener net.Listener
	secret   string // client token
	report   func(Event)
	started  time.Time
	running  sync.WaitGroup

	mu     sync.Mutex
	rules  []*rule
	places bool
	hello  []step // the usual answer to a question; nil: as places decides
	conns  []*conn
	count  int // connections so far
	held   []held
	token  uint64 // the last one given without token=
	closed bool
}

// held is a request that was put on hold.
type held struct {
	c  *conn
	to Event
}

// Serve serves on l until Close. secret is the client token that digests are checked against. report gets every event, one
// at a time, in the order in which they happened; it may call Do, which must not be called once Close is.
func Serve(l net.Listener, secret string, report func(Event)) *Server {
	s := &Server{listener: l, secret: secret, started: time.Now()}
	var turn sync.Mutex
	s.report = func(e Event) {
		turn.Lock()
		defer turn.Unlock()
		e.Millis = float64(time.Since(s.started).Microseconds()) / 1000
		report(e)
	}
	s.report(Event{Event: "listening", Text: l.Addr().String()})
	s.running.Go(s.accept) // until the listener is closed
	return s
}

// Addr is where it listens.
func (s *Server) Addr() string { return s.listener.Addr().String() }

// Close ends the listener and all connections, and waits for them.
func (s *Server) Close() {
	s.listener.Close()
	s.mu.Lock()
	s.closed = true
	conns := slices.Clone(s.conns)
	s.mu.Unlock()
	for _, c := range conns {
		c.end(false)
	}
	s.running.Wait()
}

// Do carries out one line of a script.
func (s *Server) Do(line string) error {
	w, err := words(line)
	if err != nil || len(w) == 0 {
		return err
	}
	switch w[0] {
	case "on":
		r, err := parseRule(w[1:])
		if err != nil {
			return err
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.rules = append(s.rules, r)
		return nil
	case "now", "answer":
		steps, err := parseSteps(w[1:])
		if err != nil {
			return err
		}
		return s.unasked(w[0], steps)
	case "forget":
		s.mu.Lock()
		defer s.mu.Unlock()
		s.rules = nil
		return nil
	case "hello":
		return s.setHello(w)
	case "places":
		if len(w) != 2 || w[1] != "on" && w[1] != "off" {
			return errors.New("places on, or places off")
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		s.places = w[1] == "on"
		return nil
	}
	return fmt.Errorf("%q: a line begins with on, now, answer, forget, places or hello", w[0])
}

// setHello carries out a line that starts with hello.
func (s *Server) setHello(line []string) (err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(line) == 2 && line[1] == "off" {
		s.hello = nil
		return nil
	}
	s.places = true
	s.hello, err = parseSteps(line)
	return err
}

// unasked carries out steps that no event asks for.
func (s *Server) unasked(word string, steps []step) error {
	s.mu.Lock()
	var at []held
	if word == "now" {
		for _, c := range s.conns {
			at = append(at, held{c, Event{Conn: c.number}})
		}
	} else if len(s.held) > 0 {
		at, s.held = s.held[:1:1], s.held[1:]
	}
	s.mu.Unlock()
	if word == "answer" && len(at) == 0 {
		return errors.New("answer: no request is on hold")
	}
	for _, h := range at {
		h.c.run(steps, h.to)
	}
	return nil
}

// nextToken is a token that was not given before, unless by token=.
func (s *Server) nextToken() uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.token++
	return s.token
}

// take finds the first rule for an event and uses it up once. bytes says whether rules with @N are looked for.
func (s *Server) take(e Event, bytes bool) *rule {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range s.rules {
		if r.left == 0 || r.event != e.Event || (r.bytes > 0) != bytes || r.key != "" && r.key != e.Key || r.conn != 0 && r.conn != e.Conn {
			continue
		}
		if r.left > 0 {
			r.left--
		}
		return r
	}
	if e.Event == "question" && s.places && s.hello != nil {
		return &rule{steps: s.hello}
	}
	return nil
}

func (s *Server) accept() {
	for {
		raw, err := s.listener.Accept()
		if err != nil {
			return
		}
		s.mu.Lock()
		s.count++
		c := &conn{Server: s, number: s.count, raw: raw, gone: make(chan struct{})}
		if s.closed {
			raw.Close()
		} else {
			s.conns = append(s.conns, c)
			s.running.Go(c.serve) // until the connection ends, at the latest by Close
		}
		s.mu.Unlock()
	}
}

// conn is one connection.
type conn struct {
	*Server
	number int
	raw    net.Conn
	nonce  string
	gone   chan struct{} // closed when the connection is closed from this side

	writing sync.Mutex // held while a frame is written

	mu     sync.Mutex
	silent bool
	stalls bool
	ended  bool
}

func (c *conn) serve() {
	r := bufio.NewReaderSize(c.raw, 16) // small: what is not looked at stays in the kernel
	err := c.greet(r)
	for err == nil {
		err = c.next(r)
	}
	if errors.Is(err, io.EOF) && c.happen(Event{Event: "hangup"}, "cut") == nil {
		<-c.gone
	}
	c.Server.mu.Lock()
	c.conns = slices.DeleteFunc(c.conns, func(o *conn) bool { return o == c })
	c.Server.mu.Unlock()
	c.end(false)
	c.report(Event{Event: "closed", Conn: c.number})
}

// errEnded ends the reading of a connection.
var errEnded = errors.New("faulty: the script has ended the connection")

func (c *conn) greet(r *bufio.Reader) error {
	if err := c.happen(Event{Event: "connect"}, "challenge"); err != nil {
		return err
	}
	line, err := r.ReadString('\n')
	if err != nil {
		return err
	}
	sum := sha256.Sum256([]byte(c.secret + c.nonce))
	if line != base64.RawURLEncoding.EncodeToString(sum[:])+"\n" {
		return c.happen(Event{Event: "login", Text: "wrong"}, "error auth_failed; cut")
	}
	return c.happen(Event{Event: "login", Text: "right"}, "")
}

// next reads a frame and answers it.
func (c *conn) next(r *bufio.Reader) error {
	op, err := r.ReadByte()
	if err != nil {
		return err
	}
	if _, stalls := c.state(); stalls {
		<-c.gone
		return errEnded
	}
	s, known := shapes[op]
	if !known {
		c.report(Event{Event: "bad", Conn: c.number, Text: string(op)})
		c.end(false)
		return errNoFrame
	}
	if early := c.take(Event{Event: s.event, Conn: c.number}, true); early != nil {
		for range early.bytes - 1 {
			if _, err := r.ReadByte(); err != nil {
				return err
			}
		}
		e := Event{Event: s.event, Conn: c.number, Text: "unfinished"}
		c.report(e)
		return c.run(early.steps, e)
	}
	e, err := readRequest(r, op, s)
	if err != nil {
		if errors.Is(err, errNoFrame) {
			e.Conn = c.number
			c.report(e)
			c.end(false)
		}
		return err
	}
	return c.happen(e, c.usual(e))
}

// usual is what happens where no rule fits.
func (c *conn) usual(e Event) string {
	c.Server.mu.Lock()
	defer c.Server.mu.Unlock()
	switch {
	case e.Event == "acquire":
		return "granted"
	case e.Event == "release":
		return "released"
	case e.Event == "keepalive":
		return ""
	case e.Event == "check":
		return "error bad_lease; cut"
	case !c.places:
		return "error bad_op; cut"
	case e.Event == "extend":
		return "extended"
	case e.Lease == 0: // called off
		return "timeout"
	}
	return "granted"
}

// happen reports an event and does what the script says, or the usual.
func (c *conn) happen(e Event, usual string) error {
	e.Conn = c.number
	rule := c.take(e, false) // before the report: who hears of it may add the next line
	if rule != nil && len(rule.steps) == 1 && rule.steps[0].action == "hold" {
		defer c.report(e) // a test may answer the request as soon as it sees the event
	} else {
		c.report(e)
	}
	if rule != nil {
		return c.run(rule.steps, e)
	}
	w, err := words(usual)
	if err != nil {
		return err
	}
	steps, err := parseSteps(w)
	if err != nil {
		return err
	}
	return c.run(steps, e)
}

// run does steps. It returns an error once the connection is to be read no longer.
func (c *conn) run(steps []step, to Event) error {
	for i, s := range steps {
		switch s.action {
		case "delay":
			c.running.Go(func() { // until the delay is over or the connection is closed
				select {
				case <-time.After(s.wait):
					c.run(steps[i+1:], to)
				case <-c.gone:
				}
			})
			return nil
		case "hold":
			c.Server.mu.Lock()
			c.held = append(c.held, held{c, to})
			c.Server.mu.Unlock()
		case "cut", "reset":
			c.end(s.action == "reset")
			return errEnded
		case "silence", "stall":
			c.mu.Lock()
			c.silent, c.stalls = true, c.stalls || s.action == "stall"
			c.mu.Unlock()
		default:
			c.write(&s, to)
		}
	}
	return nil
}

func (c *conn) state() (silent, stalls bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.silent, c.stalls
}

func (c *conn) write(s *step, to Event) {
	var frame []byte
	if s.action == "challenge" {
		sum := sha256.Sum256(fmt.Appendf(nil, "%d %d", c.started.UnixNano(), c.number))
		c.nonce = base64.RawURLEncoding.EncodeToString(sum[:6])
		frame = []byte("sha256 " + c.nonce + "\n")
	} else {
		frame = s.frame(&to, c.nextToken)
	}
	if s.first >= 0 {
		frame = frame[:min(s.first, len(frame))]
	}
	c.writing.Lock()
	defer c.writing.Unlock()
	if silent, _ := c.state(); silent {
		return
	}
	for i := range frame {
		if s.each == 0 {
			c.raw.Write(frame) // a client that is gone is noticed by the reader
			return
		}
		select {
		case <-time.After(s.each):
			c.raw.Write(frame[i : i+1])
		case <-c.gone:
			return
		}
	}
}

// end closes the connection.
func (c *conn) end(reset bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.ended {
		return
	}
	c.ended = true
	if tcp, ok := c.raw.(*net.TCPConn); ok && reset {
		tcp.SetLinger(0)
	}
	close(c.gone)
	c.raw.Close()
}
