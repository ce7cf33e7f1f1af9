package crowd

import (
	"context"
	"net"
	"net/http"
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
