package main

import (
	"context"
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"strconv"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

// certificate is a server's ECDSA certificate for loopback.
type certificate struct {
	certFile, keyFile string
	trust             *tls.Config // for its clients
}

func newCertificate(dir string) (certificate, error) {
	issuer := authority.New()
	cert, key := issuer.Files("server")
	c := certificate{
		certFile: filepath.Join(dir, "server.crt"),
		keyFile:  filepath.Join(dir, "server.key"),
		trust:    &tls.Config{RootCAs: issuer.Roots(), MinVersion: tls.VersionTLS13},
	}
	return c, errors.Join(os.WriteFile(c.certFile, cert, 0o600), os.WriteFile(c.keyFile, key, 0o600))
}

// oursWithTLS is Ticketing with TLS for its clients.
type oursWithTLS struct {
	ours
	certificate certificate
}

func (o *oursWithTLS) name() string { return o.ours.name() + ", TLS" }

func (o *oursWithTLS) start(ctx context.Context, dir string) (err error) {
	o.certificate, err = newCertificate(dir)
	if err != nil {
		return err
	}
	o.env = []string{"TLS_CERT=" + o.certificate.certFile, "TLS_KEY=" + o.certificate.keyFile}
	return o.ours.start(ctx, dir)
}

func (o *oursWithTLS) endpoint() (endpoint, error) {
	at, err := o.ours.endpoint()
	at.target.TLS = o.certificate.trust
	return at, err
}

// redisWithTLS is Redis with a second port, for TLS. The first one only serves to set it up.
type redisWithTLS struct {
	redis
	certificate certificate
	port        int
}

func (r *redisWithTLS) name() string { return r.redis.name() + ", TLS" }

func (r *redisWithTLS) start(ctx context.Context, dir string) (err error) {
	r.certificate, err = newCertificate(dir)
	if err != nil {
		return err
	}
	ports, err := daemon.FreePorts(1)
	if err != nil {
		return err
	}
	r.port = ports[0].Client
	return r.serve(ctx, "--dir", dir, "--appendonly", "no", "--tls-port", strconv.Itoa(r.port), "--tls-auth-clients", "no",
		"--tls-cert-file", r.certificate.certFile, "--tls-key-file", r.certificate.keyFile)
}

func (r *redisWithTLS) endpoint() (endpoint, error) {
	at, err := r.redis.endpoint()
	at.target.Addr = daemon.Loopback(r.port)
	at.target.TLS = r.certificate.trust
	return at, err
}
