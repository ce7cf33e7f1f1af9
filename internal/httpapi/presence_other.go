//go:build !linux

package httpapi

import "net"

// closedByPeer needs POLLRDHUP. Without it, only the request's context tells that a caller has left.
func closedByPeer(*net.TCPConn) bool { return false }
