package client

import (
	"bytes"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/input"
)

const (
	// backoffFirst and backoffLast are the pauses between tries to connect: each is twice the one before it.
	backoffFirst = 100 * time.Millisecond
	backoffLast  = 3200 * time.Millisecond
	// provenAfter is how long a connection must have lived for the pauses to begin anew.
	provenAfter = time.Second
	// dialLimit bounds one try to connect, TLS and handshake included, as the server does. For up to 8 s of that it keeps its greeting from
	// an address from which wrong client tokens came: those of one process would else keep all others there from connecting.
	dialLimit = 10 * time.Second
	// settleLeast and settleMost bound how long a new connection is only listened to. A server says nothing to the right
	// client token, but it complains of a wrong one, and a node that does not lead names the leader.
	settleLeast = 5 * time.Millisecond
	settleMost  = 200 * time.Millisecond
)

// errNoGreeting is why there is no connection though somebody listens.
var errNoGreeting = errors.New("no greeting yet; " + checkPort + ", and check the TLS setting (the server also delays a host after failed logins)")

// errClosedUngreeted names several causes, because a node's other ports also wait in silence and then close.
var errClosedUngreeted = errors.New("the server closed the connection without a greeting; " + checkPort +
	"; if it is, the server requires TLS, is at its connection limit, or is shutting down")

const checkPort = "check that this is the " + input.ClientPortName + ", not the admin, peer or HTTP API port"

// keepAlive has the kernel find out about a dead peer within half a minute.
var keepAlive = net.KeepAliveConfig{Enable: true, Idle: 10 * time.Second, Interval: 5 * time.Second, Count: 3}

// keepConnected keeps one connection to n until the broker is closed or n is retired.
func (b *Broker) keepConnected(n *node) {
	pause := backoffFirst
	var baseUntil instant
	for b.ctx.Err() == nil {
		began := time.Now()
		s, err := b.connect(n, &baseUntil)
		lived := err == nil
		if lived {
			up := time.Now()
			b.tell(Event{What: Connected, Addr: n.addr, Start: began, Took: up.Sub(began)})
			b.logger.Debug("ticketing: connected", "addr", n.addr)
			<-s.gone
			began, err = up, s.cause
			if time.Since(up) >= provenAfter || causedByClient(err) {
				pause = backoffFirst
			}
		}
		if b.ctx.Err() != nil {
			err = nil // Close wants it so
		}
		if lived || b.ctx.Err() == nil {
			b.tell(Event{What: Disconnected, Addr: n.addr, Start: began, Took: time.Since(began), Lived: lived, Err: err})
		}
		if b.ctx.Err() != nil {
			return
		}
		if !causedByClient(err) {
			baseUntil = 0 // the server may have been replaced
		}
		news, retired := b.failed(n, err, lived)
		level := slog.LevelDebug
		if news {
			level = slog.LevelWarn
		}
		b.logger.Log(b.ctx, level, "ticketing: connection failed", "addr", n.addr, "err", err)
		if retired {
			return
		}
		select {
		case <-time.After(jittered(pause)):
		case <-n.hurry:
		case <-b.ctx.Done():
		}
		pause = min(2*pause, backoffLast)
	}
}

// jittered varies a pause, so that clients do not reconnect together. It never exceeds backoffLast.
func jittered(pause time.Duration) time.Duration {
	return min(pause+rand.N(pause/4), backoffLast-rand.N(backoffFirst))
}

// causedByClient reports whether a connection ended through no fault of the server or the network.
func causedByClient(err error) bool {
	return errors.Is(err, errAbandoned) || errors.Is(err, errForbidden) || errors.Is(err, errFollower)
}

// begin makes a session, and listens to it alone for a while.
func (b *Broker) begin(n *node, h *handshake, listen time.Duration) (*session, error) {
	s := newSession(b, n, h)
	b.running.Go(func() { s.read(h.buf) }) // until the connection ends
	b.running.Go(s.write)                  // until the session ends
	b.running.Go(s.hangUp)                 // until the session ends
	settle := time.NewTimer(listen)
	defer settle.Stop()
	select {
	case <-settle.C:
	case <-s.gone:
		return nil, s.cause
	}
	if !b.join(s) {
		return nil, s.cause
	}
	return s, nil
}

func (b *Broker) secure(conn net.Conn, n *node) net.Conn {
	cfg, addr := b.tls, n.addr
	if n.sharedCert {
		addr = b.firstAddr
	}
	if cfg.ServerName == "" && !cfg.InsecureSkipVerify {
		cfg = cfg.Clone()
		cfg.ServerName, _, _ = net.SplitHostPort(addr) // without a name the handshake fails
	}
	return tls.Client(conn, cfg)
}

// logIn answers the server's challenge. early is what the server has sent behind it.
func (b *Broker) logIn(conn net.Conn) (early []byte, err error) {
	buf := make([]byte, 0, codec.MaxHandshakeLine+1)
	for {
		if bytes.HasPrefix(buf, []byte(protocol3Greeting)) {
			return nil, wrongProtocol("3")
		}
		var c codec.Challenge
		used, err := codec.ClientV1.DecodeChallenge(buf, &c)
		if err != nil {
			return nil, fmt.Errorf("not a Ticketing greeting; check the port and the TLS setting: %w", err)
		}
		if used > 0 {
			_, _ = conn.Write(b.login(nil, &c)) // if that fails, the server may have said why: what is read next tells
			return buf[used:], nil
		}
		n, err := conn.Read(buf[len(buf):cap(buf)])
		if buf = buf[:len(buf)+n]; n == 0 && err != nil {
			if errors.Is(err, io.EOF) {
				err = errClosedUngreeted
			}
			return nil, err
		}
	}
}
