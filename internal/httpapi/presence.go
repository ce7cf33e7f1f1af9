package httpapi

import (
	"context"
	"crypto/tls"
	"net"
)

type socketKey struct{}

// withSocket is the ConnContext of the HTTP server.
func withSocket(ctx context.Context, conn net.Conn) context.Context {
	if secured, ok := conn.(*tls.Conn); ok {
		conn = secured.NetConn()
	}
	return context.WithValue(ctx, socketKey{}, conn)
}

// callerLeft reports whether the caller of a request has given up. It also asks the socket, because net/http cancels ctx from
// another goroutine: a process that was paused reads a request before it notices that the connection has long been closed.
func callerLeft(ctx context.Context) bool {
	if ctx.Err() != nil {
		return true
	}
	conn, ok := ctx.Value(socketKey{}).(*net.TCPConn)
	return ok && closedByPeer(conn)
}
