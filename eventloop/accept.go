package eventloop

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/codec"
)

// The engine accepts connections itself and enrolls them in gnet. gnet's own acceptor ends all loops, and with them every
// connection, at the first EMFILE, ENFILE or ENOMEM.

const (
	acceptPause    = 20 * time.Millisecond // after a failure; new connections wait in the kernel's backlog meanwhile
	acceptLogPause = time.Minute           // between two log lines about failures on one port
)

// port is a bound listener.
type port struct {
	net.Listener
	wire  codec.Wire
	hello bool // the greeting tells the identity
}

// listen binds all ports, or none.
func (e *Engine) listen() error {
	for _, l := range e.cfg.Listeners {
		p, err := bind(l)
		if err != nil {
			e.closePorts()
			return fmt.Errorf("eventloop: listen on %s: %w", l.Addr, err)
		}
		e.ports = append(e.ports, p)
	}
	return nil
}

func bind(l Listener) (*port, error) {
	addr, err := net.ResolveTCPAddr("tcp", l.Addr)
	if err != nil {
		return nil, err
	}
	if addr.Port == 0 || l.Wire == nil {
		return nil, ErrConfig
	}
	network := "tcp"
	if addr.IP.To4() != nil { // or 0.0.0.0 would include IPv6
		network = "tcp4"
	}
	config := net.ListenConfig{KeepAlive: -1, Control: setListenerOptions}
	config.SetMultipathTCP(false)
	listener, err := config.Listen(context.Background(), network, addr.String())
	if err != nil {
		return nil, err
	}
	return &port{Listener: listener, wire: l.Wire, hello: l.Wire.Name() == codec.V3.Name()}, nil
}

// setListenerOptions lets a listener bind beside the socket that claims its port. Connections inherit the send buffer size.
func setListenerOptions(_, _ string, raw syscall.RawConn) error {
	var reuse, buffer error
	err := raw.Control(func(fd uintptr) {
		reuse = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, 1)
		buffer = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUF, sendBufferBytes)
	})
	return errors.Join(err, reuse, buffer)
}

func (e *Engine) closePorts() {
	for _, p := range e.ports {
		_ = p.Close()
	}
}

// accept hands connections to the least loaded loop until p is closed. It takes one at a time, so they open in the order of arrival,
// and a burst holds no descriptors beyond the cap.
func (e *Engine) accept(p *port) {
	var logged time.Time
	for {
		c, err := p.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err == nil {
			copyZones(c)
			_, err = e.gnet.EnrollContext(c, p) // closes c
		}
		if err == nil {
			continue
		}
		if time.Since(logged) >= acceptLogPause {
			logged = time.Now()
			e.log.Error("cannot accept client connections; retrying", "listener", p.Addr().String(), "error", err.Error(),
				"help", "if descriptors have run out, raise the limit (ulimit -n, LimitNOFILE)")
		}
		<-time.After(acceptPause)
	}
}

// copyZones protects the IPv6 zone names that package net shares: gnet recycles their bytes when a connection closes.
func copyZones(c net.Conn) {
	for _, addr := range []net.Addr{c.LocalAddr(), c.RemoteAddr()} {
		if tcp, ok := addr.(*net.TCPAddr); ok {
			tcp.Zone = strings.Clone(tcp.Zone)
		}
	}
}
