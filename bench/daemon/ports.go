package daemon

import (
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
)

// Ports are those of one node. They are below the range from which the kernel gives ports to connections, so that a node
// can come back to its own.
type Ports struct{ Client, Peer, Admin int }

// HTTP is the port of the node's HTTP API, in a range of its own below the client ports.
func (p Ports) HTTP() int { return p.Client - (lastPort - firstPort + 1) }

// peerOffset is the default of PEER_PORT_OFFSET.
const peerOffset = 1000

const firstPort, lastPort = 20000, 29999 // of clients; those of peers and admin pages are up to 2,000 above

// begun is where the next search begins: at first by chance, so that two processes that look at the same time find different
// ports, and then behind what was found, so that no port is given out twice while its node has yet to start.
var begun atomic.Int64

func init() { begun.Store(rand.Int64N(lastPort - firstPort)) }

// ErrNoPorts is the error of FreePorts.
var ErrNoPorts = errors.New("daemon: no free ports between 10000 and 31999")

// claims keeps the claims of FreePorts until the process ends.
var claims struct {
	sync.Mutex
	releases []func()
}

// Claim takes all of these loopback ports or none, and reports whether it could. It fails for a port that has a TCP listener or
// a claim in any process. A claim is a UDP socket of the same number, so it lasts while the port's server is down, until release.
func Claim(ports ...int) (release func(), ok bool) {
	var sockets []net.PacketConn
	release = func() {
		for _, socket := range sockets {
			socket.Close()
		}
	}
	for _, port := range ports {
		socket, err := net.ListenPacket("udp", Loopback(port))
		if err == nil {
			sockets = append(sockets, socket)
		}
		if err != nil || !canListen(port) {
			release()
			return nil, false
		}
	}
	return release, true
}

func canListen(port int) bool {
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port})
	if err != nil {
		return false
	}
	defer l.Close()
	// A child that is forked meanwhile keeps the socket open until it executes. On Linux, a shutdown stops its copy from listening.
	if raw, err := l.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = syscall.Shutdown(int(fd), syscall.SHUT_RD) })
	}
	return true
}

// FreePorts finds ports for n nodes, and claims them until the process ends.
func FreePorts(n int) (found []Ports, err error) {
	claims.Lock()
	defer claims.Unlock()
	const count = lastPort - firstPort + 1
	for tried := 0; len(found) < n && tried < count; tried++ {
		port := firstPort + int(begun.Add(1)%count)
		p := Ports{port, port + peerOffset, port + 2*peerOffset}
		release, ok := Claim(p.Client, p.Peer, p.Admin, p.HTTP())
		if ok {
			claims.releases = append(claims.releases, release)
			found = append(found, p)
		}
	}
	if len(found) < n {
		return nil, ErrNoPorts
	}
	return found, nil
}

// Loopback is the address of a port on this machine.
func Loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }
