package settings

import (
	"crypto/x509"
	"log/slog"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
)

const electionWarning = "the next election will fail"

func TestKeptCertificateThatLosesItsCA(t *testing.T) {
	m := newCertifiedMember(t)
	certs, log := m.start()
	root := sign(t, nil, asCA)
	faulty := sign(t, root, onlyFor(x509.ExtKeyUsageServerAuth))
	both := slices.Concat(m.root.pem(), root.pem())
	for _, step := range []struct {
		name     string
		leaf     *signed
		trusted  []byte
		want     certificateState
		warnings int // so far
	}{
		{"a faulty renewal", faulty, both, stateKept, 0},
		{"the former CA is removed", faulty, root.pem(), stateBroken, 1},
		{"the files are invalid", faulty, []byte("no PEM"), stateBroken, 2},
		{"the former CA is back", faulty, both, stateKept, 2},
		{"a correct renewal", sign(t, root, asLeaf), root.pem(), stateWorking, 2},
	} {
		m.install(step.leaf)
		put(t, m.PeerTLSCA, step.trusted)
		certs.Reload()
		certs.poll()
		certs.poll()
		if certs.currentState() != step.want || strings.Count(log.String(), electionWarning) != step.warnings {
			t.Fatalf("%s: state %d, want %d; logged %s", step.name, certs.currentState(), step.want, log.String())
		}
		if certs.ReloadFailed() != (step.want != stateWorking) || certs.Broken() != (step.want == stateBroken) {
			t.Errorf("%s: ReloadFailed %v, Broken %v", step.name, certs.ReloadFailed(), certs.Broken())
		}
	}
}

// Other members may trust a certificate that this member's own CA file has never covered.
func TestCertificateThatNeverPassedIsNotBroken(t *testing.T) {
	m := newCertifiedMember(t)
	put(t, m.PeerTLSCA, sign(t, nil, asCA).pem())
	certs, log := m.start()
	for i, renewal := range []func(*x509.Certificate){asLeaf, asExpired, asLeaf} {
		m.issue(renewal)
		certs.Reload()
		certs.poll()
		if certs.Broken() || certs.ReloadFailed() != (i == 1) || strings.Contains(log.String(), electionWarning) {
			t.Fatalf("renewal %d: state %d, logged %s", i, certs.currentState(), log.String())
		}
	}
}

// withHostRoots returns a member without a CA file, whose host trusts its root, and the host's bundle and directory of roots.
func withHostRoots(t *testing.T) (m *certifiedMember, bundle, directory string) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux reads its roots from files")
	}
	m = newCertifiedMember(t)
	bundle, directory = m.PeerTLSCA, t.TempDir()
	m.PeerTLSCA = ""
	m.TLSCert, m.TLSKey = m.PeerTLSCert, m.PeerTLSKey
	_, _ = x509.SystemCertPool() // the process must have read its roots before these exist
	t.Setenv("SSL_CERT_FILE", bundle)
	t.Setenv("SSL_CERT_DIR", t.TempDir()+":"+directory)
	return m, bundle, directory
}

func (m *certifiedMember) startForClients() (*Certificates, *syncBuffer) {
	log := new(syncBuffer)
	certs, err := NewCertificates(m.ClientCertificates(), slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		m.t.Fatal(err)
	}
	return certs, log
}

func TestRenewalTakesEffectOnceTheHostHasItsRoot(t *testing.T) {
	m, bundle, directory := withHostRoots(t)
	certs, log := m.startForClients()
	for _, file := range []string{bundle, filepath.Join(directory, "new.pem")} {
		root := sign(t, nil, asCA)
		leaf := sign(t, root, asLeaf)
		m.install(leaf)
		certs.Reload()
		if !certs.ReloadFailed() {
			t.Fatalf("a renewal under an unknown root was taken: %s", log.String())
		}
		put(t, file, slices.Concat(m.root.pem(), root.pem()))
		certs.poll()
		certs.poll()
		if certs.ReloadFailed() || !certs.now.Load().pair.Leaf.Equal(leaf.Certificate) {
			t.Fatalf("the root is in %s, but the log says: %s", file, log.String())
		}
	}
}

func TestMembersAcceptARenewalUnderANewRootOfTheirHosts(t *testing.T) {
	m, bundle, _ := withHostRoots(t)
	other := newCertifiedMember(t)
	other.PeerTLSCA = ""
	renewed, log := m.start()
	caller, _ := other.start()
	root := sign(t, nil, asCA)
	leaf := sign(t, root, asLeaf)
	put(t, bundle, slices.Concat(m.root.pem(), other.root.pem(), root.pem()))
	m.install(leaf)
	for range 2 {
		renewed.poll()
		caller.poll()
	}
	if !renewed.now.Load().pair.Leaf.Equal(leaf.Certificate) {
		t.Fatal(log.String())
	}
	if _, err := handshake(renewed.ServerConfig(), caller.ClientConfig("127.0.0.1")); err != nil {
		t.Errorf("a member whose own files have not changed: %v", err)
	}
}

// Members without a CA file dial with these roots, so an update of the store must not cut them off.
func TestRootsOfTheStartOutlastAnEmptyStore(t *testing.T) {
	_, bundle, _ := withHostRoots(t)
	put(t, bundle, nil)
	atStart, err := x509.SystemCertPool()
	if err != nil {
		t.Fatal(err)
	}
	if !readHostRoots().Equal(atStart) {
		t.Error("the roots changed while the host's store was empty")
	}
}

func TestRejectionNamesARestartOnlyIfThatHelps(t *testing.T) {
	m, _, _ := withHostRoots(t)
	for name, c := range map[string]struct {
		leaf    *signed
		restart bool
	}{
		"a corrected host": {sign(t, m.root, forHosts("locks.test")), true},
		"a private CA":     {sign(t, sign(t, nil, asCA), asLeaf), true},
		"expired":          {sign(t, m.root, asExpired), false},
	} {
		m.issue(asLeaf)
		forClients, clientLog := m.startForClients()
		forPeers, peerLog := m.start()
		m.install(c.leaf)
		forClients.Reload()
		forPeers.Reload()
		if !forClients.ReloadFailed() || strings.Contains(clientLog.String(), "restart the node") != c.restart {
			t.Errorf("%s, for clients: %s", name, clientLog.String())
		}
		if !forPeers.ReloadFailed() || strings.Contains(peerLog.String(), "restart the node") {
			t.Errorf("%s, for peers: %s", name, peerLog.String())
		}
	}
}
