package settings

import (
	"net"
	"strconv"
)

// Upper bounds of MAX_RESERVATIONS and MAX_RESERVATION_LEASE.
const (
	maxReservationsCap    = 1 << 24
	maxReservationSeconds = 7200
)

// portBase returns the address from whose port the admin and peer ports derive: BIND or, on a node that serves only HTTP, the
// address that stands in for it.
func (s *Settings) portBase() string {
	switch {
	case len(s.Listeners()) > 0:
		return s.Bind
	case s.Advertise != "":
		return s.Advertise
	}
	return net.JoinHostPort("127.0.0.1", strconv.Itoa(defaultPort))
}

// httpAPI checks HTTP_BIND against the other listeners, whose defaults must be filled in.
func (c *checker) httpAPI() error {
	s := c.s
	if s.HTTPBind == "" {
		return nil
	}
	for _, l := range append(s.Listeners(), Listener{Setting: "ADMIN_BIND", Addr: s.AdminBind}) {
		if _, port, _ := splitAddress(l.Addr); l.Addr == s.HTTPBind && port != 0 {
			return c.bad("HTTP_BIND", "is also the address of %s; each listener needs its own", l.Setting)
		}
	}
	if !OnLoopback(s.HTTPBind) && len(s.Clients) > 0 && s.TLSCert == "" {
		c.warn("HTTP_BIND is not a loopback address and TLS_CERT is not set: client tokens are sent in clear text")
	}
	return nil
}
