package settings

import (
	"bytes"
	"crypto/tls"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func put(t *testing.T, path string, content []byte) {
	t.Helper()
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
}

// writePair puts a new pair into two files of dir.
func writePair(t *testing.T, a *authority.Authority, dir, name string) (certFile, keyFile string) {
	t.Helper()
	certFile, keyFile = filepath.Join(dir, "cert.pem"), filepath.Join(dir, "key.pem")
	cert, key := a.Files(name)
	put(t, certFile, cert)
	put(t, keyFile, key)
	return certFile, keyFile
}

// syncBuffer is a log that a test may read while it is written.
type syncBuffer struct {
	mu sync.Mutex
	b  bytes.Buffer
}

func (s *syncBuffer) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.Write(p)
}

func (s *syncBuffer) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.b.String()
}

// handshake connects client and server over loopback and returns the common name that the client saw.
func handshake(server, client *tls.Config) (string, error) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", err
	}
	defer ln.Close()
	done := make(chan error, 1) // one result
	// Ends with the handshake, its deadline, or the listener.
	go func() {
		c, err := ln.Accept()
		if err != nil {
			done <- err
			return
		}
		defer c.Close()
		if err = c.SetDeadline(time.Now().Add(realtime.Hang)); err == nil {
			_, err = tls.Server(c, server).Write([]byte("."))
		}
		done <- err
	}()
	c, err := net.DialTimeout("tcp", ln.Addr().String(), realtime.Hang)
	if err != nil {
		return "", err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(realtime.Hang)); err != nil {
		return "", err
	}
	cl := tls.Client(c, client)
	// With TLS 1.3 the client learns of a refused certificate only when it reads.
	if _, err := cl.Read(make([]byte, 1)); err != nil {
		c.Close()
		<-done
		return "", err
	}
	return cl.ConnectionState().PeerCertificates[0].Subject.CommonName, <-done
}

func trusting(a *authority.Authority) *tls.Config {
	return &tls.Config{RootCAs: a.Roots(), ServerName: "127.0.0.1"}
}

func TestCertificatesFollowTheirFiles(t *testing.T) {
	ca := authority.New()
	dir := t.TempDir()
	certFile, keyFile := writePair(t, ca, dir, "first")
	s, _ := mustLoad(t, nil, "TLS_CERT="+certFile, "TLS_KEY="+keyFile)
	var out syncBuffer
	c, err := NewCertificates(s.ClientCertificates(), slog.New(slog.NewTextHandler(&out, nil)))
	if err != nil {
		t.Fatal(err)
	}
	cfg := c.ServerConfig().Clone()
	sees := func(want string) {
		t.Helper()
		if got, err := handshake(cfg, trusting(ca)); err != nil || got != want {
			t.Errorf("handshake shows %q, %v; want %q", got, err, want)
		}
	}
	sees("first")

	// A change is taken at the second look that sees it.
	cert, key := ca.Files("second")
	put(t, certFile, cert)
	c.poll()
	sees("first")
	put(t, keyFile, key)
	c.poll()
	sees("first")
	c.poll()
	sees("second")
	if strings.Contains(out.String(), "cannot reload") {
		t.Errorf("a pair was tried half-way: %s", out.String())
	}

	// A bad pair is refused, logged once, and the old one stays.
	cert, _ = ca.Files("third")
	put(t, certFile, cert)
	for range 4 {
		c.poll()
	}
	sees("second")
	if n := strings.Count(out.String(), "cannot reload"); n != 1 {
		t.Errorf("%d lines about the bad pair, want 1: %s", n, out.String())
	}
	put(t, keyFile, []byte("no key"))
	c.Reload()
	sees("second")
	if n := strings.Count(out.String(), "cannot reload"); n != 2 {
		t.Errorf("%d lines after SIGHUP with a bad pair, want 2", n)
	}
	if strings.Contains(out.String(), "no key\"") {
		t.Error("the log shows what is in the key file")
	}

	// SIGHUP takes a good pair at once.
	writePair(t, ca, dir, "fourth")
	c.Reload()
	sees("fourth")
	if err := os.Remove(certFile); err != nil {
		t.Fatal(err)
	}
	c.poll()
	c.poll()
	sees("fourth")
}

func TestCertificateWatch(t *testing.T) {
	ca := authority.New()
	dir := t.TempDir()
	certFile, keyFile := writePair(t, ca, dir, "first")
	c, err := NewCertificates(CertificateFiles{"TLS", certFile, keyFile, "", tls.VersionTLS13, ""}, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	stop := make(chan struct{})
	defer close(stop)
	c.Watch(stop)
	writePair(t, ca, dir, "second")
	deadline := time.Now().Add(10 * time.Second)
	for name := ""; name != "second"; {
		if time.Now().After(deadline) {
			t.Fatal("a change was not taken within 10 s")
		}
		if name, err = handshake(c.ServerConfig(), trusting(ca)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestTLSMinVersion(t *testing.T) {
	ca := authority.New()
	dir := t.TempDir()
	certFile, keyFile := writePair(t, ca, dir, "x")
	for _, c := range []struct {
		setting string
		max     uint16
		ok      bool
	}{{"1.3", tls.VersionTLS13, true}, {"1.3", tls.VersionTLS12, false}, {"1.2", tls.VersionTLS12, true}, {"1.2", tls.VersionTLS11, false}} {
		s, _ := mustLoad(t, nil, "TLS_CERT="+certFile, "TLS_KEY="+keyFile, "TLS_MIN_VERSION="+c.setting)
		certs, err := NewCertificates(s.ClientCertificates(), slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		client := trusting(ca)
		client.MinVersion, client.MaxVersion = tls.VersionTLS10, c.max
		if _, err := handshake(certs.ServerConfig(), client); (err == nil) != c.ok {
			t.Errorf("TLS_MIN_VERSION=%s, client up to %s: %v, want ok %v", c.setting, tls.VersionName(c.max), err, c.ok)
		}
	}
}

func TestMutualTLSOfMembers(t *testing.T) {
	ca, stranger := authority.New(), authority.New()
	make1 := func(a, trust *authority.Authority) *Certificates {
		dir := t.TempDir()
		cert, key := a.Files("member")
		put(t, filepath.Join(dir, "cert"), cert)
		put(t, filepath.Join(dir, "key"), key)
		put(t, filepath.Join(dir, "ca"), trust.File())
		c, err := NewCertificates(CertificateFiles{"PEER_TLS", filepath.Join(dir, "cert"), filepath.Join(dir, "key"), filepath.Join(dir, "ca"), tls.VersionTLS13, ""}, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	a, b, c := make1(ca, ca), make1(ca, ca), make1(stranger, ca)
	if _, err := handshake(a.ServerConfig(), b.ClientConfig("127.0.0.1")); err != nil {
		t.Errorf("two members: %v", err)
	}
	early := b.ClientConfig("127.0.0.1")
	cert, key := stranger.Files("member")
	put(t, b.files.CA, append(ca.File(), stranger.File()...))
	put(t, b.files.Cert, cert)
	put(t, b.files.Key, key)
	b.Reload()
	if _, err := handshake(a.ServerConfig(), early); err == nil {
		t.Error("a member calls with the certificate of before the reload")
	}
	cert, key = ca.Files("member")
	put(t, b.files.Cert, cert)
	put(t, b.files.Key, key)
	b.Reload()
	if _, err := handshake(a.ServerConfig(), early); err != nil {
		t.Errorf("two members after a reload: %v", err)
	}
	if _, err := handshake(a.ServerConfig(), b.ClientConfig("127.0.0.2")); err == nil {
		t.Error("a member took a certificate for another host")
	}
	if _, err := handshake(a.ServerConfig(), c.ClientConfig("127.0.0.1")); err == nil {
		t.Error("a member let in a certificate of a foreign authority")
	}
	if _, err := handshake(c.ServerConfig(), a.ClientConfig("127.0.0.1")); err == nil {
		t.Error("a member connected to a certificate of a foreign authority")
	}
	if _, err := handshake(a.ServerConfig(), trusting(ca)); err == nil {
		t.Error("a member let in a side without a certificate")
	}
}

func TestBadPairsStopTheStart(t *testing.T) {
	ca := authority.New()
	cert, key := ca.Files("one")
	other, _ := ca.Files("two")
	good, goodKey := writeFile(t, "cert", string(cert)), writeFile(t, "key", string(key))
	for _, c := range []struct{ cert, key string }{
		{writeFile(t, "c", string(other)), goodKey}, {good, writeFile(t, "k", "nothing")}, {writeFile(t, "c", ""), goodKey}, {goodKey, good},
	} {
		if _, _, err := Load(nil, []string{"TLS_CERT=" + c.cert, "TLS_KEY=" + c.key}); ExitCode(err) != ExitSetting {
			t.Errorf("bad pair: %v, want a setting error", err)
		}
	}
	if _, _, err := Load(nil, []string{"PEER_TLS_CERT=" + good, "PEER_TLS_KEY=" + goodKey, "PEER_TLS_CA=" + writeFile(t, "ca", "x"),
		"CLUSTER=127.0.0.1:5225,a:1,a:2"}); ExitCode(err) != ExitSetting {
		t.Errorf("bad CA: %v, want a setting error", err)
	}
}
