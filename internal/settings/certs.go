package settings

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log/slog"
	"net"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/internal/input"
)

// certificatePoll is how often the files are looked at. A change is taken when two looks in a row see the same files, so
// that a pair of which one file is written before the other is not tried half-way.
const certificatePoll = time.Second

// CertificateFiles name a certificate with its key, and the authorities that the other side must come from.
type CertificateFiles struct {
	setting       string // the setting of Cert; those of Key and CA follow from it
	Cert, Key, CA string // PEM files; CA may be empty
	MinVersion    uint16
	peerHost      string // what other members dial; empty unless the certificate is for peers
}

// ClientCertificates are the files for client connections; Given says whether there are any.
func (s *Settings) ClientCertificates() CertificateFiles {
	return CertificateFiles{"TLS", s.TLSCert, s.TLSKey, "", s.TLSMinVersion, ""}
}

// PeerCertificates are the files for connections between members; Given says whether there are any.
func (s *Settings) PeerCertificates() CertificateFiles {
	host, _, _ := net.SplitHostPort(s.Advertise) // Load has checked a member's address
	return CertificateFiles{"PEER_TLS", s.PeerTLSCert, s.PeerTLSKey, s.PeerTLSCA, s.TLSMinVersion, host}
}

// Given says whether there are files: without them there is no TLS.
func (f CertificateFiles) Given() bool { return f.Cert != "" }

// identity is what the files held when they were last good. It is never changed once made.
type identity struct {
	pair *tls.Certificate
	pool *x509.CertPool // nil without CA
	// roots verify chains: pool, or else the host's at the last reload. Nil means those that package x509 has read.
	roots *x509.CertPool

	authorities []byte // the CA file
	expiries    []Expiry
}

// load reads the files. Its errors name files and never what they hold.
func (f CertificateFiles) load() (*identity, error) {
	var pem [3][]byte
	for i, file := range []struct{ path, part string }{{f.Cert, "_CERT"}, {f.Key, "_KEY"}, {f.CA, "_CA"}} {
		if file.path == "" {
			continue
		}
		content, err := input.ReadPEM(file.path)
		if err != nil {
			return nil, readError(f.setting+file.part, err)
		}
		pem[i] = content
	}
	if bytes.Contains(pem[1], []byte("BEGIN ENCRYPTED")) || bytes.Contains(pem[1], []byte("4,ENCRYPTED")) {
		return nil, &Error{Setting: f.setting + "_KEY", Value: f.Key, Allowed: "the key is encrypted; remove its passphrase with openssl pkey"}
	}
	pair, err := tls.X509KeyPair(pem[0], pem[1])
	if err != nil {
		return nil, &Error{Setting: f.setting + "_CERT", Value: f.Cert, Allowed: fmt.Sprintf("does not form a key pair with %s: %v", f.Key, err)}
	}
	id := &identity{pair: &pair, authorities: pem[2], expiries: f.expiries(&pair, pem[2])}
	if f.CA != "" {
		id.pool = x509.NewCertPool()
		id.roots = id.pool
		if !id.pool.AppendCertsFromPEM(pem[2]) {
			return nil, &Error{Setting: f.setting + "_CA", Value: f.CA, Allowed: "contains no certificate in PEM format"}
		}
	}
	return id, nil
}

// stamp is what tells one state of the files from another without reading them.
type stamp []os.FileInfo

func (f CertificateFiles) look() stamp {
	paths := []string{f.Cert, f.Key, f.CA}
	if f.CA == "" {
		paths = append(paths, hostRootPaths()...)
	}
	var p stamp
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil { // a file that is gone for the moment is a state like any other
			p = append(p, info)
		}
	}
	return p
}

func (p stamp) equal(q stamp) bool {
	return slices.EqualFunc(p, q, func(a, b os.FileInfo) bool {
		sameContent := a.Name() == b.Name() && os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
		return sameContent && a.Mode() == b.Mode() && sameOwner(a, b) // chmod or chown can make a file readable
	})
}

// Certificates follow a set of CertificateFiles. Every handshake takes what was good last. All methods are safe for
// concurrent use.
type Certificates struct {
	files CertificateFiles
	log   *slog.Logger
	now   atomic.Pointer[identity]
	state atomic.Int32 // a certificateState, written under mu

	mu struct {
		sync.Mutex
		// Pointers keep Certificates comparable, which is part of its API.
		seen  *stamp // at the last look
		tried *stamp // when the files were last read, with or without success

		latest *identity // what the files held then; nil if they were invalid

		warned [2]time.Time // for the chain and the CA: the last log line about its expiry
	}
}

// NewCertificates reads the files for the first time.
func NewCertificates(f CertificateFiles, log *slog.Logger) (*Certificates, error) {
	c := &Certificates{files: f, log: log}
	c.mu.seen = new(f.look())
	c.mu.tried = c.mu.seen
	id, err := f.load()
	if err != nil {
		return nil, err
	}
	c.mu.latest = id
	c.take(id)
	return c, nil
}

// Watch reads the files again whenever they have changed, beside the caller, until stop is closed. Nobody should wait for its end:
// a file may never answer.
func (c *Certificates) Watch(stop <-chan struct{}) {
	go func() { // until stop, or with the process if a file never answers
		tick := time.NewTicker(certificatePoll)
		defer tick.Stop()
		for {
			select {
			case <-tick.C:
				c.poll()
			case <-stop:
				return
			}
		}
	}()
}

// poll looks once.
func (c *Certificates) poll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.files.look()
	unchanged := p.equal(*c.mu.seen)
	c.mu.seen = &p
	if unchanged && !p.equal(*c.mu.tried) {
		c.reloadLocked(p)
	}
	if c.currentState() != stateWorking {
		c.reconsider()
	}
	c.warnOfExpiry(time.Now())
}

// Reload reads the files now (SIGHUP). A bad pair is logged and refused, and the old one stays.
func (c *Certificates) Reload() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.reloadLocked(c.files.look())
}

func (c *Certificates) reloadLocked(p stamp) {
	c.mu.tried = &p
	id, err := c.files.load()
	c.mu.latest = id
	if err != nil {
		c.log.Error("cannot reload certificate; keeping the current one", "error", err.Error())
		c.logFault(c.updateState())
		return
	}
	if id.pool == nil {
		id.roots = readHostRoots()
	}
	c.takeAuthorities(id)
	if fault := c.files.regression(c.now.Load(), id, time.Now()); fault != nil {
		c.log.Warn("the new "+c.files.noun()+" cannot work; keeping the current one", "file", c.files.Cert, "error", fault.Error())
		c.logFault(c.updateState())
		return
	}
	c.replace(id)
}

// reconsider follows the passing of time, in which a certificate becomes valid or expires.
func (c *Certificates) reconsider() {
	current, latest := c.now.Load(), c.mu.latest
	isRejected := latest != nil && latest != current
	if isRejected && c.files.regression(current, latest, time.Now()) == nil {
		c.replace(latest)
		return
	}
	before := c.currentState()
	fault := c.updateState()
	switch c.currentState() {
	case before:
	case stateWorking:
		c.logReload()
	default:
		c.logFault(fault)
	}
}

// takeAuthorities trusts the CAs of id and keeps the current certificate. A CA that was removed
// must not stay trusted because a renewal is faulty.
func (c *Certificates) takeAuthorities(id *identity) {
	current := c.now.Load()
	if current.roots.Equal(id.roots) {
		return
	}
	mixed := *id
	mixed.pair = current.pair
	mixed.expiries = c.files.expiries(current.pair, id.authorities)
	c.now.Store(&mixed)
	if id.pool != nil {
		c.log.Info("trusted CAs reloaded", "file", c.files.CA)
	}
}

func (c *Certificates) replace(id *identity) {
	c.take(id)
	if c.currentState() != stateBroken {
		c.logReload()
	}
}

func (c *Certificates) take(id *identity) {
	c.now.Store(id)
	clear(c.mu.warned[:])
	c.warnOfExpiry(time.Now())
	c.logFault(c.updateState())
}

func (c *Certificates) currentState() certificateState { return certificateState(c.state.Load()) }

// updateState judges the certificate in use, and returns its likely fault or nil.
func (c *Certificates) updateState() error {
	current := c.now.Load()
	fault := c.files.likelyFault(current, time.Now())
	next := c.currentState().next(fault != nil, current != c.mu.latest)
	c.state.Store(int32(next))
	return fault
}

func (c *Certificates) logReload() {
	c.log.Info("certificate reloaded", "file", c.files.Cert, "not_after", c.NotAfter())
}

// logFault logs the likely fault of the certificate in use, if it has one.
func (c *Certificates) logFault(fault error) {
	switch {
	case fault == nil:
	case c.Broken() && c.files.forPeers():
		c.log.Error("the peer certificate cannot work, so the next election will fail; correct the files, and restart no member before that",
			"file", c.files.Cert, "error", "the certificate in use: "+fault.Error())
	default:
		c.log.Warn("the "+c.files.noun()+" cannot work", "file", c.files.Cert, "error", fault.Error())
	}
}

// ReloadFailed reports whether the files have changed to something that cannot work. Either an older
// certificate is still in use, which a restart would lose, or none works, as after a wrong change of the CAs.
func (c *Certificates) ReloadFailed() bool {
	state := c.currentState()
	return state != stateWorking && state != stateUnproven
}

// Broken reports whether the files have changed so that not even the certificate in use can work,
// although one has worked before. It implies ReloadFailed.
func (c *Certificates) Broken() bool { return c.currentState() == stateBroken }

// NotAfter is the end of the present certificate's validity.
func (c *Certificates) NotAfter() time.Time { return c.now.Load().pair.Leaf.NotAfter }

// ServerConfig accepts connections with what is good at each handshake. With a CA the other side must show a certificate
// of it. The caller may clone it.
func (c *Certificates) ServerConfig() *tls.Config {
	cfg := &tls.Config{
		MinVersion: c.files.MinVersion,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			return c.now.Load().pair, nil
		},
	}
	if c.files.CA == "" {
		return cfg
	}
	cfg.ClientAuth = tls.RequireAndVerifyClientCert
	cfg.ClientCAs = c.now.Load().pool
	cfg.GetConfigForClient = func(*tls.ClientHelloInfo) (*tls.Config, error) {
		id := c.now.Load()
		return &tls.Config{
			MinVersion:   c.files.MinVersion,
			Certificates: []tls.Certificate{*id.pair},
			ClientAuth:   tls.RequireAndVerifyClientCert,
			ClientCAs:    id.pool,
		}, nil
	}
	return cfg
}

// ClientConfig connects to another member: host is what its certificate must be for; the caller may clone the value and
// put another there. The own certificate is what is good at each handshake; the authority is that of the call, since
// package tls has no way to ask for it. Without a CA the system's authorities count.
func (c *Certificates) ClientConfig(host string) *tls.Config {
	return &tls.Config{
		MinVersion: c.files.MinVersion,
		ServerName: host,
		RootCAs:    c.now.Load().roots,
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return c.now.Load().pair, nil
		},
	}
}
