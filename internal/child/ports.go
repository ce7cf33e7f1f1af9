package child

import (
	"errors"
	"math/rand/v2"
	"net"
	"strconv"
	"syscall"
)

// FreePort chooses from these ports. They lie below the range from which Linux gives ports to connections, so that a server can
// restart on its own.
const firstPort, portCount = 10000, 10000

// ErrNoPort means that FreePort found none.
var ErrNoPort = errors.New("no free loopback port between 10000 and 19999")

// Loopback returns the address of a port on this machine.
func Loopback(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// InFreeRange reports whether FreePort may choose port.
func InFreeRange(port int) bool { return port >= firstPort && port < firstPort+portCount }

// FreePort claims a loopback port, until release.
func FreePort() (port int, release func(), err error) {
	start := rand.IntN(portCount)
	for i := range portCount {
		port = firstPort + (start+i)%portCount
		release, ok := Claim(port)
		if ok {
			return port, release, nil
		}
	}
	return 0, nil, ErrNoPort
}

// Claim takes all of these loopback ports or none, and reports whether it could. It fails for a port that has a TCP listener or
// a claim in any process. A claim is a UDP socket of the same number, so it lasts while the port's server is down, until release.
func Claim(ports ...int) (release func(), ok bool) {
	var sockets []net.PacketConn
	release = func() {
		for _, socket := range sockets {
			_ = socket.Close()
		}
	}
	for _, port := range ports {
		socket, err := net.ListenPacket("udp", Loopback(port))
		if err == nil {
			sockets = append(sockets, socket)
		}
		if err != nil || !CanListen(port) {
			release()
			return nil, false
		}
	}
	return release, true
}

// CanListen reports whether a TCP listener could take this loopback port now.
func CanListen(port int) bool {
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
