package daemon

import (
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"sync"
	"sync/atomic"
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

// claims holds the sockets of claim until the process ends.
var claims struct {
	sync.Mutex
	sockets []net.PacketConn
}

// claim binds the UDP port of the same number, and reports whether it could. That keeps FreePorts in other processes away from a TCP
// port while its node is down.
func claim(port int) bool {
	socket, err := net.ListenPacket("udp", Loopback(port))
	if err != nil {
		return false
	}
	claims.Lock()
	defer claims.Unlock()
	claims.sockets = append(claims.sockets, socket)
	return true
}

// FreePorts finds ports for n nodes that nobody on loopback listens on now, and that no running process has got from it.
func FreePorts(n int) (found []Ports, err error) {
	var held []net.Listener
	defer func() {
		for _, l := range held {
			l.Close()
		}
	}()
	free := func(port int) bool {
		if !claim(port) {
			return false
		}
		l, err := net.Listen("tcp", Loopback(port))
		if err == nil {
			held = append(held, l)
		}
		return err == nil
	}
	const count = lastPort - firstPort + 1
	for tried := 0; len(found) < n && tried < count; tried++ {
		port := firstPort + int(begun.Add(1)%count)
		p := Ports{port, port + peerOffset, port + 2*peerOffset}
		if free(p.Client) && free(p.Peer) && free(p.Admin) && free(p.HTTP()) {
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
