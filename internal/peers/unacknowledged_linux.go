package peers

import (
	"net"

	"golang.org/x/sys/unix"
)

// unacknowledgedMillis is as long as peerKeepAlive waits on an idle connection.
const unacknowledgedMillis = 15_000

// limitUnacknowledged makes a TCP connection fail when its data has made no progress for unacknowledgedMillis. A slow link does not
// reach that limit. A receiver that reads nothing for so long does, and the sender then tries again.
//
// The option is set on each connection, because Go listens with Multipath TCP, whose sockets may reject it.
func limitUnacknowledged(c net.Conn) {
	tcp, ok := c.(*net.TCPConn)
	if !ok {
		return
	}
	if socket, err := tcp.SyscallConn(); err == nil {
		// Without the option, the connection still has its deadlines.
		_ = socket.Control(func(fd uintptr) {
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, unacknowledgedMillis)
		})
	}
}
