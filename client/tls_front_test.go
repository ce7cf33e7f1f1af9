package client

import (
	"crypto/tls"
	"io"
	"net"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

// tlsFront terminates TLS before the servers of a stage. The broker trusts its first authority.
type tlsFront struct {
	mu     sync.Mutex
	hosts  []string // that the certificate names
	issuer *authority.Authority
}

// option must run in the stage's bubble, by whose clock the certificates are valid.
func (f *tlsFront) option(c *config) error {
	f.issuer = authority.New()
	c.tls = &tls.Config{RootCAs: f.issuer.Roots(), MinVersion: tls.VersionTLS12}
	return through(f.terminate)(c)
}

// present changes the certificate of new connections. A nil issuer keeps the present one.
func (f *tlsFront) present(issuer *authority.Authority, hosts ...string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hosts = hosts
	if issuer != nil {
		f.issuer = issuer
	}
}

func (f *tlsFront) certificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	pair, err := tls.X509KeyPair(f.issuer.FilesFor("server", time.Now().Add(time.Hour), f.hosts...))
	return &pair, err
}

func (f *tlsFront) terminate(server net.Conn) net.Conn {
	up, down := newPipe(), newPipe()
	raw := &duplex{in: up, out: down}
	secure := tls.Server(raw, &tls.Config{GetCertificate: f.certificate, MinVersion: tls.VersionTLS12})
	go func() { // ends with either connection
		defer raw.Close()
		defer server.Close()
		if secure.Handshake() != nil {
			return
		}
		go func() { // ends with either connection
			defer raw.Close()
			io.Copy(secure, server)
		}()
		io.Copy(server, secure)
	}()
	return &duplex{in: down, out: up}
}
