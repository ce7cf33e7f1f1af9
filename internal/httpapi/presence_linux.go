package httpapi

import (
	"net"

	"golang.org/x/sys/unix"
)

// closedByPeer reports whether the peer has closed conn, even if unread data precedes the end.
func closedByPeer(conn *net.TCPConn) bool {
	raw, err := conn.SyscallConn()
	if err != nil {
		return true
	}
	var events int16
	err = raw.Control(func(fd uintptr) {
		polled := []unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}
		_, _ = unix.Poll(polled, 0) // a failure reports no event, which leaves the decision to the context
		events = polled[0].Revents
	})
	return err != nil || events != 0
}
