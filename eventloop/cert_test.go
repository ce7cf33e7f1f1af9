package eventloop

import (
	"crypto/tls"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

var serverConfig, clientConfig = trusted()

// trusted is a server's TLS, and that of clients who trust it alone.
func trusted() (server, client *tls.Config) {
	a := authority.New()
	server = &tls.Config{
		Certificates: []tls.Certificate{a.Pair("test")}, MinVersion: tls.VersionTLS12, DynamicRecordSizingDisabled: true,
	}
	return server, &tls.Config{RootCAs: a.Roots(), ServerName: "127.0.0.1"}
}
