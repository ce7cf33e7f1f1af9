package crowd

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// keptIdleTimeout outlasts the longest pause of a buyer who still waits.
	keptIdleTimeout = 5 * time.Minute
	// spareSockets is how many descriptors and ports a drill needs besides those of its buyers.
	spareSockets = 64

	portRangeFile = "/proc/sys/net/ipv4/ip_local_port_range"
)

// What a machine can lack to keep a connection for each browser.
var (
	ErrNoDescriptors = errors.New("the drill lacks file descriptors; raise 'ulimit -n', or split the buyers among several drills")
	ErrNoPorts       = errors.New("the drill lacks local ports; widen net.ipv4.ip_local_port_range, or split the buyers among several machines")
)

// Dial opens a connection that is reset when it is closed. A drill opens thousands a second, and
// would run out of ports if each lingered in TIME_WAIT.
func Dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if tcp, ok := conn.(*net.TCPConn); ok {
		_ = tcp.SetLinger(0) // the connection works without it
	}
	return conn, err
}

// withOwnConnections returns a client like shared, whose Transport must be an *http.Transport. The
// caller closes its idle connections.
func withOwnConnections(shared *http.Client) *http.Client {
	own := *shared
	own.Transport = shared.Transport.(*http.Transport).Clone()
	return &own
}

// keptConnections watches the dials of browsers that each keep a connection.
type keptConnections struct {
	opened   atomic.Int64
	hungUp   atomic.Bool           // the run has canceled a request, so later dials are its own doing
	shortage atomic.Pointer[error] // ErrNoDescriptors or ErrNoPorts
}

// KeepConnections gives each browser a connection of its own to one of Pages, until Close. It returns
// ErrNoDescriptors or ErrNoPorts if the machine's limits are too low. Ask returns them if a dial
// fails for that reason anyway. The client's Transport needs a DialContext.
func (b *Browsers) KeepConnections() error {
	if err := checkDescriptors(len(b.browsers)); err != nil {
		return err
	}
	portRange, _ := os.ReadFile(portRangeFile) // only Linux has it
	if err := checkPorts(len(b.browsers)/len(b.Pages), string(portRange)); err != nil {
		return err
	}
	b.kept = &keptConnections{}
	return nil
}

// KeepsConnections reports whether KeepConnections has succeeded.
func (b *Browsers) KeepsConnections() bool { return b.kept != nil }

// Connections returns how many connections the browsers have opened in order to keep them.
func (b *Browsers) Connections() int {
	if b.kept == nil {
		return 0
	}
	return int(b.kept.opened.Load())
}

// Close closes the connections that the browsers keep. No request may be in flight.
func (b *Browsers) Close() {
	for i := range b.browsers {
		if own := b.browsers[i].Client; own != b.client {
			own.CloseIdleConnections()
		}
	}
}

func checkDescriptors(connections int) error {
	var files syscall.Rlimit
	err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files)
	needed := connections + spareSockets
	if err == nil && float64(files.Cur) < float64(needed) { // the type of Cur depends on the system
		return fmt.Errorf("%w (it needs %d, and may open %d)", ErrNoDescriptors, needed, files.Cur)
	}
	return nil
}

// checkPorts takes the connections to one address. It accepts a range that it cannot read.
func checkPorts(connections int, portRange string) error {
	var first, last int
	_, err := fmt.Sscan(portRange, &first, &last)
	needed, ports := connections+spareSockets, last-first+1
	if err == nil && ports < needed {
		return fmt.Errorf("%w (it needs %d, and has %d)", ErrNoPorts, needed, ports)
	}
	return nil
}

// askOnOwnConnection is Ask for browsers that keep their connections.
func (b *Browsers) askOnOwnConnection(ctx context.Context, q Request) (Reply, error) {
	browser := &b.browsers[q.Buyer]
	if browser.Client == b.client {
		browser.Client = b.kept.newClient(b.client)
	}
	reply, err := b.askAt(ctx, q, b.Pages[q.Buyer%len(b.Pages)])
	if ctx.Err() != nil {
		b.kept.hungUp.Store(true)
	}
	if shortage := b.kept.shortage.Load(); shortage != nil {
		return reply, *shortage
	}
	return reply, err
}

// newClient returns the client of one browser. If it must connect again, it resumes its TLS session.
func (k *keptConnections) newClient(shared *http.Client) *http.Client {
	client := withOwnConnections(shared)
	transport := client.Transport.(*http.Transport)
	transport.MaxConnsPerHost = 1
	transport.IdleConnTimeout = keptIdleTimeout
	if transport.TLSClientConfig == nil {
		transport.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	transport.TLSClientConfig.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	dial := transport.DialContext
	transport.DialContext = func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		k.noteDial(err)
		return conn, err
	}
	return client
}

func (k *keptConnections) noteDial(err error) {
	switch {
	case errors.Is(err, syscall.EMFILE), errors.Is(err, syscall.ENFILE):
		k.shortage.Store(&ErrNoDescriptors)
	case errors.Is(err, syscall.EADDRNOTAVAIL):
		k.shortage.Store(&ErrNoPorts)
	case err == nil && !k.hungUp.Load():
		k.opened.Add(1)
	}
}
