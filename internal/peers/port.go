package peers

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/internal/rawio"
)

// PortConfig is what a Port does with whom it accepts. Each connection has a goroutine, which calls these functions.
type PortConfig struct {
	Token   []byte
	TLS     *tls.Config                               // nil: no TLS
	Judge   func(*Preface) Verdict                    // of a dialer that knows the token
	Answer  func(*Question) *Reply                    // to a connection of KindAsk
	Raft    func(net.Conn)                            // takes a connection of KindRaft, or closes it
	Visit   func(net.Conn)                            // takes a connection of KindVisit, or closes it; nil: all are closed
	Refused func(from net.Addr, p Preface, err error) // p is empty where none came
	Append  func(net.Conn)                            // serves a connection of KindAppend until it ends; nil: all are closed

	// Admitted, if not nil, is told of each dialer that Judge has let in.
	Admitted func(from net.Addr, p Preface)
	// GetToken, if not nil, is called for each handshake and overrides Token.
	GetToken func() []byte
}

func (c *PortConfig) token() []byte {
	if c.GetToken != nil {
		return c.GetToken()
	}
	return c.Token
}

// Port accepts peers' connections. Their handshakes run beside the accept loop, so that a silent one holds up
// nobody, and in bounded number.
type Port struct {
	PortConfig
	ln         net.Listener
	handshakes chan struct{} // a place for each handshake under way
	stop       chan struct{} // closed by Cut

	mu     sync.Mutex
	open   map[net.Conn]struct{} // accepted and not closed
	coming []net.Conn            // of those, handshakes under way, oldest first
	closed bool
	wg     sync.WaitGroup
}

// Listen takes the port; who connects waits until Serve. over nil is TCP.
func Listen(over Network, address string, cfg PortConfig) (*Port, error) {
	ln, err := orTCP(over).Listen(address)
	if err != nil {
		return nil, err
	}
	return &Port{
		PortConfig: cfg, ln: ln, handshakes: make(chan struct{}, handshakesAtOnce()), stop: make(chan struct{}),
		open: map[net.Conn]struct{}{},
	}, nil
}

// Serve accepts connections, beside the caller, until Cut.
func (p *Port) Serve() {
	p.wg.Add(1)
	go p.accept() // until Cut
}

// Wait returns when the port is cut and all that its connections began has ended.
func (p *Port) Wait() { p.wg.Wait() }

func (p *Port) accept() {
	defer p.wg.Done()
	pause := 5 * time.Millisecond
	for {
		c, err := p.ln.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // no descriptor left, most likely: they come back
			select {
			case <-time.After(pause):
				pause = min(2*pause, time.Second)
				continue
			case <-p.stop:
				return
			}
		}
		pause = 5 * time.Millisecond
		select {
		case p.handshakes <- struct{}{}:
		default:
			p.hurry()
			select {
			case p.handshakes <- struct{}{}:
			case <-p.stop:
				c.Close()
				return
			}
		}
		if !p.add(c) {
			<-p.handshakes
			c.Close()
			continue
		}
		go p.begin(c) // until the connection or the node closes
	}
}

func (p *Port) add(c net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.open) >= maxPeerConns {
		return false
	}
	p.open[c] = struct{}{}
	p.coming = append(p.coming, c)
	p.wg.Add(1)
	return true
}

// hurry ends the oldest handshake under way, which gives its place back: strangers who say nothing keep no member out.
func (p *Port) hurry() {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.coming) > 0 {
		p.coming[0].Close()
	}
}

// came ends a handshake.
func (p *Port) came(c net.Conn) {
	p.mu.Lock()
	p.coming = slices.DeleteFunc(p.coming, func(o net.Conn) bool { return o == c })
	p.mu.Unlock()
	<-p.handshakes
}

func (p *Port) forget(c net.Conn) {
	c.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.open, c)
}

// Cut closes all accepted connections, and refuses further ones from now on.
func (p *Port) Cut() {
	p.ln.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.closed {
		p.closed = true
		close(p.stop)
	}
	for c := range p.open {
		c.Close()
	}
}

// HangUp closes all accepted connections; whoever is there connects again.
func (p *Port) HangUp() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.open {
		c.Close()
	}
}

// accepted is an accepted connection; closing it gives its place back.
type accepted struct {
	net.Conn
	raw  net.Conn
	port *Port
}

// Close is part of net.Conn.
func (c accepted) Close() error {
	err := c.Conn.Close()
	c.port.forget(c.raw)
	return err
}

func (p *Port) begin(raw net.Conn) {
	defer p.wg.Done()
	deadline := time.Now().Add(HandshakeTimeout)
	c, pre, err := p.handshake(raw, deadline)
	p.came(raw)
	if err != nil {
		p.forget(raw)
		p.Refused(raw.RemoteAddr(), pre, err)
		return
	}
	if p.Admitted != nil {
		p.Admitted(raw.RemoteAddr(), pre)
	}
	pc := accepted{c, raw, p}
	switch {
	case pre.Kind == KindAsk:
		defer pc.Close()
		serveAsk(pc, &pre, p.Answer)
	case pre.Kind == KindRaft:
		p.Raft(pc)
	case pre.Kind == KindAppend && p.Append != nil:
		defer pc.Close()
		p.Append(pc)
	case pre.Kind == KindVisit && p.Visit != nil:
		p.Visit(pc)
	default:
		pc.Close()
	}
}

func (p *Port) handshake(raw net.Conn, deadline time.Time) (net.Conn, Preface, error) {
	limitUnacknowledged(raw)
	c := rawio.Wrap(raw)
	if cfg := p.TLS; cfg != nil {
		ctx, cancel := context.WithDeadline(context.Background(), deadline)
		defer cancel()
		tc := tls.Server(c, cfg)
		if err := tc.HandshakeContext(ctx); err != nil {
			return nil, Preface{}, fmt.Errorf("TLS: %w", err)
		}
		c = tc
	}
	pre, err := admit(c, p.token(), deadline, p.Judge)
	return c, pre, err
}
