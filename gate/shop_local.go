package gate

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"
	"net/netip"
)

// A local shop is the web server that is also in front of the gate. It knows the gate's requests by
// the two ends of their connection, as in deploy/gate/include. Any other program on the host, such
// as a tunnel, connects from 127.0.0.1.
const (
	localShopAddress = "127.0.0.2"
	localGateAddress = "127.0.0.3"
)

const realIPHeader = "X-Real-Ip"

// buyerKey is the context key of the netip.Addr that the PROXY protocol announces.
type buyerKey struct{}

func (s *shop) makeLocal(proxyProtocol bool) error {
	host, _, _ := net.SplitHostPort(s.address)
	if host != localShopAddress {
		return fmt.Errorf("--shop-local needs the address %[1]s, as in --shop https://%[1]s", localShopAddress)
	}
	s.local = true
	s.transport.local = &cdnHeaders{}
	s.dialer.LocalAddr = &net.TCPAddr{IP: net.ParseIP(localGateAddress)}
	s.dialer.Control = deferPortChoice
	// The connection never leaves the host. It has TLS only so that the site sees HTTPS.
	s.transport.TLSClientConfig.InsecureSkipVerify = true
	s.transport.TLSClientConfig.ClientSessionCache = tls.NewLRUClientSessionCache(0)
	s.transport.MaxIdleConns = maxIdleShopConnections // each name has a pool, and clients choose the names
	if proxyProtocol {
		s.transport.DisableKeepAlives = true // a connection names one buyer
		s.transport.DialContext = s.dialForBuyer
	}
	return nil
}

// addressLocally returns out with the site's name for TLS, and the buyer's address in each place
// where the site may look for it.
func (x *exchange) addressLocally(out *http.Request) *http.Request {
	out.URL.Host = cmp.Or(out.Host, out.URL.Host)
	buyer, err := netip.ParseAddr(cmp.Or(out.Header.Get(realIPHeader), parseHop(x.r.RemoteAddr).String()))
	if err != nil { // nginx writes "unix:" for the client of a Unix socket
		buyer = netip.IPv4Unspecified()
	}
	buyer = buyer.Unmap().WithZone("")
	out.Header.Set(realIPHeader, buyer.String())
	out.Header.Set("X-Forwarded-For", buyer.String())
	return out.WithContext(context.WithValue(out.Context(), buyerKey{}, buyer))
}

// dialForBuyer begins a connection with version 1 of the PROXY protocol. The buyer's port is unknown.
func (s *shop) dialForBuyer(ctx context.Context, _, _ string) (net.Conn, error) {
	conn, err := s.dial(ctx)
	if err != nil {
		return nil, err
	}
	buyer := ctx.Value(buyerKey{}).(netip.Addr)
	family, site := "TCP4", localShopAddress
	if buyer.Is6() {
		family, site = "TCP6", "::1"
	}
	_, err = fmt.Fprintf(conn, "PROXY %s %s %s 0 %d\r\n", family, buyer, site, conn.RemoteAddr().(*net.TCPAddr).Port)
	if err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn, nil
}
