package conformance

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

// Peer certificates show in the metrics, an expired one fails the strict check, and a new CA needs no restart.
func TestPeerCertificatesAreWatched(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	now := time.Now().Truncate(time.Second)
	first, second := authority.NewUntil(now.Add(2*time.Hour)), authority.NewUntil(now.Add(4*time.Hour))
	cert, key := first.FilesUntil("member", now.Add(time.Hour))
	f := newFleet(t, "ELECTION_MS=1500",
		"PEER_TLS_CERT="+write("cert", cert), "PEER_TLS_KEY="+write("key", key), "PEER_TLS_CA="+write("ca", first.File()))
	f.form()
	follower := f.nodes[(f.leader(0, 1, 2)+1)%3]
	awaitExpiry := func(setting string, want time.Time) {
		for _, n := range f.nodes {
			eventually(t, formLimit, "the expiry of "+setting, func() bool {
				return n.metric(t, fmt.Sprintf("ticketing_certificate_not_after_timestamp_seconds{setting=%q}", setting)) == float64(want.Unix())
			})
		}
	}
	issue := func(by *authority.Authority, until time.Time) {
		cert, key := by.FilesUntil("member", until)
		write("cert", cert)
		write("key", key)
		for _, n := range f.nodes {
			n.signal(t, syscall.SIGHUP)
		}
	}
	awaitExpiry("PEER_TLS_CERT", now.Add(time.Hour))
	awaitExpiry("PEER_TLS_CA", now.Add(2*time.Hour))

	// The certificate in use cannot work while the file lists only another CA.
	for _, step := range []struct {
		ca     *authority.Authority
		broken float64
	}{{second, 1}, {first, 0}} {
		write("ca", step.ca.File())
		follower.signal(t, syscall.SIGHUP)
		eventually(t, formLimit, "the verdict on the certificate in use", func() bool {
			return follower.metric(t, "ticketing_peer_certificate_broken") == step.broken
		})
	}

	issue(second, now.Add(3*time.Hour))
	eventually(t, formLimit, "the rejection of an unlisted CA's certificate", func() bool {
		return follower.metric(t, `ticketing_certificate_reload_failed{setting="PEER_TLS_CERT"}`) == 1
	})
	awaitExpiry("PEER_TLS_CERT", now.Add(time.Hour))

	// A node takes no certificate that has already expired, so a slow one is offered longer lives.
	for life, taken := 2*time.Second, false; !taken; life *= 2 {
		until := time.Now().Add(life).Truncate(time.Second)
		issue(first, until)
		eventually(t, formLimit, "the expiry of a short-lived certificate", func() bool { return time.Now().After(until) })
		taken = follower.metric(t, `ticketing_certificate_not_after_timestamp_seconds{setting="PEER_TLS_CERT"}`) == float64(until.Unix())
	}
	if code, text := follower.page("/readyz"); code != http.StatusServiceUnavailable || !strings.Contains(text, "PEER_TLS_CERT expired") {
		t.Errorf("/readyz with an expired certificate: %d %s", code, text)
	}
	eventually(t, answerLimit, "a line in the log", func() bool { return follower.logged("level=WARN", "certificate has expired") })

	write("ca", slices.Concat(first.File(), second.File()))
	issue(second, now.Add(3*time.Hour))
	awaitExpiry("PEER_TLS_CERT", now.Add(3*time.Hour))
	awaitExpiry("PEER_TLS_CA", now.Add(4*time.Hour))
	eventually(t, formLimit, "a new connection to the leader", func() bool {
		code, _ := follower.page("/status?of=leader")
		return code == http.StatusOK
	})
}

// A grace period fails only the strict check, because buyers join and poll meanwhile.
func TestChecksAndDisksInAGracePeriod(t *testing.T) {
	t.Parallel()
	api := fmt.Sprintf("127.0.0.1:%d", freePort(t, 0))
	d := spawn(t, "DATA_DIR="+t.TempDir(), "AUDIT_DIR="+t.TempDir(), "PERSIST=all", "GRACE=600", "HTTP_BIND="+api)
	eventually(t, formLimit, "the grace period", func() bool {
		code, text := d.page("/readyz")
		return code == http.StatusServiceUnavailable && strings.Contains(text, "grace")
	})
	if code, text := d.page("/readyz?of=self"); code != http.StatusOK {
		t.Errorf("/readyz?of=self: %d %s", code, text)
	}
	if code, text := (&instance{admin: api}).page("/readyz"); code != http.StatusOK {
		t.Errorf("/readyz of the HTTP API: %d %s", code, text)
	}
	for _, setting := range []string{"DATA_DIR", "AUDIT_DIR"} {
		free := d.metric(t, fmt.Sprintf("ticketing_disk_free_bytes{setting=%q}", setting))
		size := d.metric(t, fmt.Sprintf("ticketing_disk_size_bytes{setting=%q}", setting))
		if free <= 0 || free >= size {
			t.Errorf("%s: %v of %v bytes are free", setting, free, size)
		}
	}
}
