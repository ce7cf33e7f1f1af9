package gate

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// deferPortChoice lets connect choose the local port. If bind chose it, each closed connection would
// keep its port from all others for a minute.
func deferPortChoice(_, _ string, conn syscall.RawConn) error {
	return conn.Control(func(fd uintptr) {
		_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_IP, unix.IP_BIND_ADDRESS_NO_PORT, 1) // the connection also works without it
	})
}
