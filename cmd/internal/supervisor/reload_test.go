package supervisor

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/pause"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

func replaceFile(t *testing.T, path, content string) {
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func forCluster(t *testing.T, cfg Config) *Supervisor {
	cfg.CookieSecrets = "a-gate-secret-for-tests"
	cfg.Log = slog.New(slog.DiscardHandler)
	s, err := New(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Close)
	return s
}

func TestOnlyASettledAndValidTokenIsUsed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	synctest.Test(t, func(t *testing.T) {
		replaceFile(t, path, "first")
		s := forCluster(t, Config{Cluster: "127.0.0.1:1", ClientToken: "first", ClientTokenFile: path})
		s.watchFiles(t.Context())
		for _, step := range []struct {
			content string
			lasts   time.Duration
			want    string
		}{
			{"sec", filePoll, "first"},
			{"second\r\n", 2 * filePoll, "second"},
			{"", time.Minute, "second"},
			{"two\ntokens", time.Minute, "second"},
			{"third", 2 * filePoll, "third"},
		} {
			replaceFile(t, path, step.content)
			time.Sleep(step.lasts)
			synctest.Wait()
			if got := *s.apiTransport.token.Load(); got != step.want {
				t.Errorf("after %q: got %q, want %q", step.content, got, step.want)
			}
		}
	})
}

func TestNewConnectionsUseTheReloadedCA(t *testing.T) {
	former, current := authority.New(), authority.New()
	node := httptest.NewUnstartedServer(http.NotFoundHandler())
	node.TLS = &tls.Config{Certificates: []tls.Certificate{current.Pair("node")}}
	node.Config.ErrorLog = log.New(io.Discard, "", 0)
	node.Config.SetKeepAlivesEnabled(false)
	node.StartTLS()
	defer node.Close()
	path := filepath.Join(t.TempDir(), "ca")
	replaceFile(t, path, string(former.File()))
	s := forCluster(t, Config{Cluster: node.URL, TLS: path})
	s.watchFiles(t.Context())

	for _, ca := range []*authority.Authority{current, former} {
		replaceFile(t, path, string(ca.File()))
		<-s.reloaded
		client := http.Client{Transport: s.apiTransport}
		response, err := client.Get(node.URL)
		if err == nil {
			response.Body.Close()
		}
		if want := ca == current; want != (err == nil) {
			t.Errorf("got %v, want success: %v", err, want)
		}
	}
}

func TestDelayedRejectionIsToldFromAnOutage(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var reply atomic.Value
		s := forCluster(t, Config{Cluster: "127.0.0.1:1", ClientToken: "token"})
		s.apiTransport.DialContext = func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			go func() { // ends with its response, or the test
				defer far.Close()
				_, _ = http.ReadRequest(bufio.NewReader(far))
				pause.For(8*time.Second, t.Context().Done())
				_, _ = io.WriteString(far, reply.Load().(string))
			}()
			return near, nil
		}
		go s.apiTransport.explainFailures(t.Context()) // ends with the test

		const rejection = "HTTP/1.0 401 Unauthorized\r\n\r\n"
		for _, text := range []string{rejection, "", rejection, "HTTP/1.0 405 Method Not Allowed\r\n\r\n"} {
			reply.Store(text)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			_, err := s.Client.Semaphore(ctx, "door")
			cancel()
			time.Sleep(2 * probeTimeout)
			if err == nil || s.TokenIsRejected() != (text == rejection) {
				t.Errorf("after %q: got %v, and rejected is %v", text, err, s.TokenIsRejected())
			}
		}
	})
}
