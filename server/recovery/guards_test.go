package recovery

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/adminclient"
	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

func TestNoUnverifiedNodeGetsTheAdminToken(t *testing.T) {
	ca, dir := authority.New(), t.TempDir()
	own, other := filepath.Join(dir, "own"), filepath.Join(dir, "other")
	must(t, os.WriteFile(own, ca.File(), 0o600))
	must(t, os.WriteFile(other, authority.New().File(), 0o600))
	tokens := make(chan string, 1) // for one download at a time
	node := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/x-tar")
		if token := r.Header.Get("Authorization"); token != "" {
			tokens <- token
		}
	}))
	node.TLS = &tls.Config{Certificates: []tls.Certificate{ca.Pair("node")}}
	node.Config.ErrorLog = log.New(io.Discard, "", 0)
	node.StartTLS()
	defer node.Close()

	for _, c := range []struct {
		trust, serverName string
		verified          bool
	}{
		{own, "", true}, {own, "127.0.0.1", true}, {own, "other.test", false},
		{other, "", false}, {other, "127.0.0.1", false}, {"system-roots", "", false}, {"", "", false}, {"", "127.0.0.1", false},
	} {
		t.Setenv("TICKETING_ADMIN_TOKEN_FILE", "")
		t.Setenv("ADMIN_TOKEN_FILE", "")
		t.Setenv("TICKETING_ADMIN_TOKEN", "an-admin-token-for-tests")
		t.Setenv("TICKETING_TLS", c.trust)
		d, err := newDownloader(c.serverName, time.Minute, io.Discard)
		must(t, err)
		for _, address := range []string{node.URL, node.Listener.Addr().String()} {
			err := d.download(t.Context(), address, io.Discard)
			if (err == nil) != c.verified || (len(tokens) > 0) != c.verified {
				t.Fatalf("%+v at %s: %v, and %d tokens were sent", c, address, err, len(tokens))
			}
			if c.verified {
				<-tokens
			}
		}
	}
}

func TestWithTLSNoRemotePlainListenerGetsTheAdminToken(t *testing.T) {
	node := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		t.Errorf("the listener got a request with the authorization %q", r.Header.Get("Authorization"))
	}))
	defer node.Close()
	t.Setenv("TICKETING_ADMIN_TOKEN", "an-admin-token-for-tests")
	t.Setenv("TICKETING_TLS", "system-roots")
	d, err := newDownloader("", time.Minute, io.Discard)
	must(t, err)
	remote := strings.Replace(node.URL, "127.0.0.1", "0.0.0.0", 1) // reaches the listener, but does not count as loopback
	if err := d.download(t.Context(), remote, io.Discard); !errors.Is(err, adminclient.ErrPlain) {
		t.Errorf("got %v", err)
	}
}

func TestAPeerOnLoopbackIsVerifiedForItsAdvertisedName(t *testing.T) {
	t.Setenv("TICKETING_ADVERTISE", "member.test:5225")
	s := &sender{admin: peers.Admin{TLS: &tls.Config{RootCAs: authority.New().Roots()}}}
	for peer, name := range map[string]string{"127.0.0.1:6225": "member.test", "other.test:6225": ""} {
		got := s.adminAt(peer).TLS
		if got.ServerName != name || got.InsecureSkipVerify || got.RootCAs != s.admin.TLS.RootCAs {
			t.Errorf("%s: name %q, unverified %v", peer, got.ServerName, got.InsecureSkipVerify)
		}
	}
}

// The archive's end marker precedes the checksum, so a reader can stop before it.
func TestEveryBitOfAnArchivesChecksumIsVerified(t *testing.T) {
	const endMarkerBytes, trailerBytes = 1024, 8
	t.Setenv("TMPDIR", t.TempDir())
	whole := gzipped(t, make([]byte, endMarkerBytes))
	content, intact := whole[:len(whole)-trailerBytes], whole[len(whole)-trailerBytes:]
	for _, trailer := range append(seeds.Altered(intact), intact) {
		_, err := unpack(t.Context(), io.MultiReader(bytes.NewReader(content), bytes.NewReader(trailer)))
		if (err == nil) != bytes.Equal(trailer, intact) {
			t.Fatalf("%x in place of %x: %v", trailer, intact, err)
		}
	}
}
