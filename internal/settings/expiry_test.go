package settings

import (
	"log/slog"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

const oneDay = 24 * time.Hour

func loadPeerCertificates(t *testing.T, cert, key, ca []byte) (*Certificates, *syncBuffer) {
	t.Helper()
	dir := t.TempDir()
	s := Settings{PeerTLSCert: filepath.Join(dir, "cert"), PeerTLSKey: filepath.Join(dir, "key"), PeerTLSCA: filepath.Join(dir, "ca")}
	put(t, s.PeerTLSCert, cert)
	put(t, s.PeerTLSKey, key)
	put(t, s.PeerTLSCA, ca)
	log := new(syncBuffer)
	c, err := NewCertificates(s.PeerCertificates(), slog.New(slog.NewTextHandler(log, nil)))
	if err != nil {
		t.Fatal(err)
	}
	return c, log
}

func TestExpiriesAreThoseThatMatter(t *testing.T) {
	now := time.Now().Truncate(time.Second)
	retired, issuer, next := authority.NewUntil(now.Add(-oneDay)), authority.NewUntil(now.Add(20*oneDay)), authority.NewUntil(now.Add(900*oneDay))
	leaf, key := issuer.FilesUntil("member", now.Add(30*oneDay))
	for name, c := range map[string]struct {
		chain, authorities []byte
		ofChain, ofCA      time.Duration
	}{
		"a rotation":        {leaf, slices.Concat(retired.File(), issuer.File(), next.File()), 30 * oneDay, 20 * oneDay},
		"a shorter issuer":  {slices.Concat(leaf, issuer.File()), next.File(), 20 * oneDay, 900 * oneDay},
		"an unused tail":    {slices.Concat(leaf, retired.File()), issuer.File(), 30 * oneDay, 20 * oneDay},
		"other authorities": {leaf, slices.Concat(next.File(), retired.File()), 30 * oneDay, 900 * oneDay},
	} {
		certs, log := loadPeerCertificates(t, c.chain, key, c.authorities)
		got := certs.Expiries()
		if got[0].NotAfter.Sub(now) != c.ofChain || got[1].NotAfter.Sub(now) != c.ofCA || log.String() != "" {
			t.Errorf("%s: %+v, logged %q", name, got, log.String())
		}
	}
}

func TestExpiryIsLoggedWhileTheNodeRuns(t *testing.T) {
	end := time.Now().Add(30 * oneDay).Truncate(time.Second)
	issuer := authority.NewUntil(end.Add(900 * oneDay))
	leaf, key := issuer.FilesUntil("member", end)
	certs, log := loadPeerCertificates(t, leaf, key, issuer.File())
	for _, step := range []struct {
		left          time.Duration
		soon, expired int // lines so far
	}{
		{7*oneDay + time.Second, 0, 0},
		{7 * oneDay, 1, 0},
		{7*oneDay - 59*time.Minute, 1, 0},
		{time.Second, 2, 0},
		{-time.Second, 2, 1},
		{-time.Hour, 2, 1},
		{-2 * time.Hour, 2, 2},
	} {
		certs.warnOfExpiry(end.Add(-step.left))
		if strings.Count(log.String(), "expires soon") != step.soon || strings.Count(log.String(), "has expired") != step.expired {
			t.Fatalf("%+v:\n%s", step, log.String())
		}
	}
}
