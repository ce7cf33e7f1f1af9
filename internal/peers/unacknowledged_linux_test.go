package peers

import (
	"context"
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// tappedTCP is TCP, and hands out the socket of each connection.
type tappedTCP struct {
	tcp
	net.Listener
	sockets chan net.Conn
}

func (n *tappedTCP) Listen(address string) (_ net.Listener, err error) {
	n.Listener, err = n.tcp.Listen(address)
	return n, err
}

func (n *tappedTCP) Accept() (net.Conn, error) { return n.tap(n.Listener.Accept()) }

func (n *tappedTCP) Dial(ctx context.Context, address string) (net.Conn, error) {
	return n.tap(n.tcp.Dial(ctx, address))
}

func (n *tappedTCP) tap(c net.Conn, err error) (net.Conn, error) {
	if err == nil {
		n.sockets <- c
	}
	return c, err
}

// tappedVisit returns both sockets of an established connection for forwarded requests.
func tappedVisit(t *testing.T) [2]*net.TCPConn {
	network := &tappedTCP{sockets: make(chan net.Conn, 2)}
	port, err := Listen(network, "127.0.0.1:0", PortConfig{
		Token: testToken, Judge: welcomeAll(NewIncarnation()), Visit: func(net.Conn) {}, Refused: func(net.Addr, Preface, error) {},
	})
	if err != nil {
		t.Fatal(err)
	}
	port.Serve()
	t.Cleanup(func() { port.Cut(); port.Wait() })
	c, _, err := Dialer{Network: network, Token: testToken}.Dial(network.Addr().String(), Preface{Kind: KindVisit}, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return [2]*net.TCPConn{(<-network.sockets).(*net.TCPConn), (<-network.sockets).(*net.TCPConn)}
}

func control(t *testing.T, c *net.TCPConn, f func(fd int) error) {
	t.Helper()
	socket, err := c.SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	var failure error
	err = socket.Control(func(fd uintptr) { failure = f(int(fd)) })
	if err != nil || failure != nil {
		t.Fatal(err, failure)
	}
}

func TestBothEndsLimitUnacknowledgedData(t *testing.T) {
	for _, c := range tappedVisit(t) {
		control(t, c, func(fd int) error {
			millis, err := unix.GetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT)
			if millis != unacknowledgedMillis {
				t.Errorf("the socket at %v waits for %d ms, want %d", c.LocalAddr(), millis, unacknowledgedMillis)
			}
			return err
		})
	}
}

func TestBothEndsGiveUpOnAVanishedPeer(t *testing.T) {
	slow.Test(t) // waits for the kernel's timeout
	t.Parallel()
	ends := tappedVisit(t)
	dropAll := unix.SockFprog{Len: 1, Filter: &unix.SockFilter{Code: unix.BPF_RET}}
	for _, c := range ends {
		control(t, c, func(fd int) error {
			return unix.SetsockoptSockFprog(fd, unix.SOL_SOCKET, unix.SO_ATTACH_FILTER, &dropAll)
		})
	}
	for _, c := range ends {
		_, err := c.Write([]byte("a request or a reply"))
		if err := errors.Join(err, c.SetReadDeadline(time.Now().Add(time.Minute))); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range ends {
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ETIMEDOUT) {
			t.Errorf("the socket at %v: %v, want the kernel's timeout", c.LocalAddr(), err)
		}
	}
}
