package settings

import (
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"
)

// adminPortOffset lies between the port of BIND and the default port of the admin listener.
const adminPortOffset = 55

// checker fills in the defaults that follow from other settings, and checks what settings mean together.
type checker struct {
	s        *Settings
	src      *sources
	warnings []string
}

func (c *checker) warn(format string, args ...any) {
	c.warnings = append(c.warnings, fmt.Sprintf(format, args...))
}

// bad is an error of a setting whose own value is well-formed.
func (c *checker) bad(name, format string, args ...any) error {
	g := c.src.values[name]
	secret := false
	if r := rowByName(name); r != nil {
		secret = r.hides(g.value)
		if g.from == "" {
			g.value = r.start
		}
	}
	return &Error{Setting: g.label(name), Value: g.value, Secret: secret, Allowed: fmt.Sprintf(format, args...)}
}

func (c *checker) run() error {
	for _, step := range []func() error{
		c.nodeName, c.listeners, c.tokens, c.openListeners, c.clientTLS, c.admin, c.httpAPI,
		c.dataDir, c.persist, c.memberSettings, c.cluster, c.peers, c.resumableWaiters,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}

func (c *checker) nodeName() error {
	if c.s.NodeName != "" {
		return nil
	}
	name, err := os.Hostname()
	if err != nil {
		return c.bad("NODE_NAME", "cannot determine the host name (%v); set NODE_NAME", err)
	}
	if setNodeName(c.s, name) != nil {
		return c.bad("NODE_NAME", "the host name is not a valid node name; set NODE_NAME")
	}
	return nil
}

func (c *checker) listeners() error {
	on := c.s.Listeners()
	if len(on) == 0 && c.s.HTTPBind == "" {
		return c.bad("BIND", "all client listeners are off; set BIND or one of HTTP_BIND, LISTEN_V3, LISTEN_0_3, LISTEN_0_1")
	}
	for i, l := range on {
		for _, other := range on[:i] {
			if _, port, _ := splitAddress(l.Addr); l.Addr == other.Addr && port != 0 {
				return c.bad(l.Setting, "conflicts with %s; each listener needs its own address", other.Setting)
			}
		}
	}
	for _, d := range []struct {
		field    *string
		listener string
	}{
		{&c.s.Advertise, c.s.Bind}, {&c.s.Advertise03, c.s.Listen03}, {&c.s.Advertise01, c.s.Listen01},
	} {
		if *d.field == "" {
			*d.field = d.listener
		}
	}
	if c.s.Listen01 != "" && !OnLoopback(c.s.Listen01) {
		c.warn("LISTEN_0_1 is not a loopback address: protocol 0.1 releases by key only, so a late release can free another client's lock")
	}
	return nil
}

func (c *checker) tokens() error {
	clients, warnings, err := c.s.RereadTokens()
	if err != nil {
		return err
	}
	c.s.Clients = clients
	c.warnings = append(c.warnings, warnings...)
	return nil
}

func (c *checker) openListeners() error {
	if len(c.s.Clients) > 0 {
		return nil
	}
	for _, l := range append(c.s.Listeners(), Listener{Setting: "HTTP_BIND", Addr: c.s.HTTPBind}) {
		switch {
		case l.Addr == "", OnLoopback(l.Addr):
		case !c.s.AllowOpen:
			return c.bad(l.Setting, "a non-loopback listener requires authentication; set CLIENT_TOKENS or CLIENT_TOKENS_FILE, or ALLOW_OPEN=true to let any client acquire locks")
		default:
			c.warn("%s is not a loopback address and no client tokens are set: any client that can connect can acquire locks", l.Setting)
		}
	}
	return nil
}

func (c *checker) clientTLS() error {
	s := c.s
	if (s.TLSCert == "") != (s.TLSKey == "") {
		one, other := "TLS_CERT", "TLS_KEY"
		if s.TLSCert == "" {
			one, other = other, one
		}
		return c.bad(one, "requires %s", other)
	}
	if s.TLSCert == "" {
		return nil
	}
	_, err := s.ClientCertificates().load()
	return err
}

func (c *checker) admin() error {
	s := c.s
	if _, given := c.src.values["ADMIN_BIND"]; !given && s.portBase() != "" {
		_, port, _ := splitAddress(s.portBase())
		if port > 0 {
			port += adminPortOffset
		}
		if port > 65535 {
			return c.bad("ADMIN_BIND", "the default port (port of BIND + %d) exceeds 65535; set an address, or off", adminPortOffset)
		}
		s.AdminBind = net.JoinHostPort("127.0.0.1", strconv.Itoa(port))
	}
	for _, l := range s.Listeners() {
		if _, port, _ := splitAddress(l.Addr); l.Addr == s.AdminBind && port != 0 {
			return c.bad("ADMIN_BIND", "conflicts with %s (%s); each listener needs its own address", l.Setting, l.Addr)
		}
	}
	if err := c.tokenOf("ADMIN_TOKEN", &s.AdminToken, s.AdminTokenFile); err != nil {
		return err
	}
	if n := len(s.AdminToken.Bytes()); n > 0 && n < goodTokenBytes {
		c.warn("the admin token is shorter than %d bytes and can be guessed; use a longer token", goodTokenBytes)
	}
	if err := c.metricsToken(); err != nil {
		return err
	}
	switch {
	case s.AdminBind == "" || OnLoopback(s.AdminBind):
	case s.AdminToken.Empty() && !s.MetricsToken.Empty():
	case s.AdminToken.Empty():
		c.warn("ADMIN_BIND is not a loopback address and ADMIN_TOKEN is not set: other hosts can access only /healthz and /readyz")
	case s.TLSCert == "":
		c.warn("ADMIN_BIND is not a loopback address and TLS_CERT is not set: the admin token is sent in clear text")
	}
	return nil
}

// metricsToken needs the admin token to have been read.
func (c *checker) metricsToken() error {
	s := c.s
	if err := c.tokenOf("METRICS_TOKEN", &s.MetricsToken, s.MetricsTokenFile); err != nil {
		return err
	}
	switch {
	case s.MetricsToken.Empty():
	case s.MetricsToken.equal(s.AdminToken):
		return c.bad("METRICS_TOKEN", "equals the admin token, which can change a sale; use a token of its own")
	case len(s.MetricsToken.Bytes()) < goodTokenBytes:
		c.warn("the metrics token is shorter than %d bytes and can be guessed; use a longer token", goodTokenBytes)
	}
	return nil
}

// tokenOf puts the two settings of one token together: the token itself, and the file that it is in.
func (c *checker) tokenOf(name string, token *Secret, file string) error {
	if file == "" {
		return nil
	}
	inFile, warnings, err := readOneToken(name+"_FILE", file)
	if err != nil {
		return err
	}
	if !token.Empty() && !token.equal(inFile) {
		return c.bad(name, "differs from the token in %s_FILE; set only one of them", name)
	}
	*token = inFile
	c.warnings = append(c.warnings, warnings...)
	return nil
}

// cluster also says which given settings count only in the other mode.
func (c *checker) cluster() error {
	s := c.s
	if !s.Clustered() {
		s.PeerBind, s.FormAuto = "", false
		return nil
	}
	for i, m := range s.Cluster {
		if m == s.Advertise {
			s.Slot = i
		}
		if _, port, _ := splitAddress(m); port+s.PeerPortOffset > 65535 {
			return c.bad("PEER_PORT_OFFSET", "the peer port of member %d (%d + %d) exceeds 65535", i, port, s.PeerPortOffset)
		}
	}
	if s.Slot < 0 {
		self := "ADVERTISE"
		if c.src.values[self].from == "" && s.Bind != "" {
			self = "BIND" // as which it counts
		}
		return c.bad(self, "must be one of %s (%s); set ADVERTISE to this node's entry; "+
			"if it has none, see docs/OPERATIONS.md#change-members",
			c.src.values["CLUSTER"].label("CLUSTER"), strings.Join(s.Cluster, ","))
	}
	for _, told := range []struct{ listener, address, setting string }{
		{"LISTEN_0_3", s.Advertise03, "ADVERTISE_0_3"}, {"LISTEN_0_1", s.Advertise01, "ADVERTISE_0_1"},
	} {
		if told.address != "" && checkAddress(told.address) != nil {
			c.warn("%s cannot be used in leader redirects, so clients must search for the leader; set %s", told.listener, told.setting)
		}
	}
	if c.src.values["MAX_KEYS"].from == "" {
		s.MaxKeys = LeastClusterKeys
	} else if s.MaxKeys < LeastClusterKeys {
		c.warn("MAX_KEYS is ignored: a value below %d applies only to a standalone node", LeastClusterKeys)
		s.MaxKeys = LeastClusterKeys
	}
	if s.GraceSet && s.Grace > 0 {
		return c.bad("GRACE", "would be ignored in a cluster; remove it, and use `ticketing init --grace` or `ticketing grace`")
	}
	if s.GraceSet {
		c.warn("GRACE is ignored: a cluster's grace period is set at bootstrap, with `ticketing init --grace`")
	}
	if s.FormAuto && s.DataDir == "" {
		c.warn("FORM=auto with DATA_DIR=off cannot distinguish a first start from a restart of all nodes; use it only for tests, or where the database fences every write")
	}
	return nil
}

func (c *checker) peers() error {
	s := c.s
	if !s.Clustered() {
		return nil
	}
	if s.PeerBind == "" {
		base := append(s.Listeners(), Listener{Setting: "ADVERTISE", Addr: s.Advertise})[0]
		host, port, _ := splitAddress(base.Addr)
		if port == 0 || port+s.PeerPortOffset > 65535 {
			return c.bad("PEER_BIND", "cannot derive a default from the port of %s + %d; set an address", base.Setting, s.PeerPortOffset)
		}
		s.PeerBind = net.JoinHostPort(host, strconv.Itoa(port+s.PeerPortOffset))
	}
	if err := c.tokenOf("PEER_TOKEN", &s.PeerToken, s.PeerTokenFile); err != nil {
		return err
	}
	if n := len(s.PeerToken.Bytes()); n > 0 && n < goodTokenBytes {
		c.warn("the peer token is shorter than %d bytes and can be guessed from a recorded handshake; use a longer token", goodTokenBytes)
	}
	if err := c.peerTLS(); err != nil {
		return err
	}
	if !OnLoopback(s.PeerBind) && s.PeerToken.Empty() && s.PeerTLSCA == "" {
		return c.bad("PEER_BIND", "the non-loopback listener %s requires authentication; set PEER_TOKEN or PEER_TOKEN_FILE, or mutual TLS (PEER_TLS_CERT, PEER_TLS_KEY and PEER_TLS_CA)", s.PeerBind)
	}
	return nil
}

func (c *checker) peerTLS() error {
	s := c.s
	switch {
	case s.PeerTLSCert == "" && s.PeerTLSKey == "" && s.PeerTLSCA == "":
		return nil
	case s.PeerTLSCert == "" && s.PeerTLSKey == "":
		return c.bad("PEER_TLS_CA", "requires PEER_TLS_CERT and PEER_TLS_KEY")
	case s.PeerTLSKey == "":
		return c.bad("PEER_TLS_CERT", "requires PEER_TLS_KEY")
	case s.PeerTLSCert == "":
		return c.bad("PEER_TLS_KEY", "requires PEER_TLS_CERT")
	}
	_, err := s.PeerCertificates().load()
	return err
}

// OnLoopback says whether only this machine can connect to a listener. A name other than localhost may mean anything.
func OnLoopback(addr string) bool {
	host, _, _ := splitAddress(addr)
	if strings.EqualFold(host, "localhost") {
		return true
	}
	ip := net.ParseIP(host)
	return ip != nil && ip.IsLoopback()
}
