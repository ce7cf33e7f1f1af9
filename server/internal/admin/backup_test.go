package admin

import (
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

const metricsToken = "a-metrics-token-for-tests"

func newBackups(token string) *backups {
	b := &backups{
		access: newAccess([]byte(token), nil),
		write:  func(io.Writer) error { return nil },
		ready:  func() (bool, string) { return true, "" },
		log:    slog.New(slog.DiscardHandler),
	}
	b.access.setMetricsToken([]byte(metricsToken))
	return b
}

func backupStatus(b *backups, token string) int {
	r := requestTo(http.MethodGet, "/backup", &net.TCPAddr{IP: net.IPv6loopback})
	r.Header.Set("Authorization", "Bearer "+token)
	w := httptest.NewRecorder()
	b.ServeHTTP(w, r)
	return w.Code
}

func TestWhoGetsABackup(t *testing.T) {
	behind := newBackups(adminToken)
	behind.ready = func() (bool, string) { return false, "behind" }
	thawed := newBackups(adminToken)
	thawed.awaitCurrent = func() error { return io.ErrNoProgress }
	inMemory := newBackups(adminToken)
	inMemory.write = nil
	busy := newBackups(adminToken)
	busy.sending.Lock()
	for name, c := range map[string]struct {
		node  *backups
		token string
		want  int
	}{
		"the admin token":          {newBackups(adminToken), adminToken, 200},
		"no token, on loopback":    {newBackups(adminToken), "", 401},
		"the metrics token":        {newBackups(adminToken), metricsToken, 403},
		"a node without a token":   {newBackups(""), "", 403},
		"a node that is not ready": {behind, adminToken, 503},
		"a node that has thawed":   {thawed, adminToken, 503},
		"a node without a disk":    {inMemory, adminToken, 409},
		"a second backup":          {busy, adminToken, 503},
	} {
		if got := backupStatus(c.node, c.token); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestFailedBackupBreaksItsResponse(t *testing.T) {
	b := newBackups(adminToken)
	b.write = func(io.Writer) error { return io.ErrUnexpectedEOF }
	defer func() {
		if recover() == nil {
			t.Error("the response has a regular end")
		}
	}()
	backupStatus(b, adminToken)
}

func TestMetricsTokenOpensOnlyTheMetrics(t *testing.T) {
	requests := []string{"GET /metrics", "POST /metrics", "GET /metrics/../keys", "GET /status", "GET /audit", "POST /semaphores/door/pause"}
	for _, admin := range []string{"", adminToken} {
		for _, host := range []string{"10.0.0.1", "a-service"} {
			for _, token := range []string{metricsToken, "wrong", ""} {
				for _, request := range requests {
					method, path, _ := strings.Cut(request, " ")
					r := requestTo(method, path, &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1)})
					r.Host = host
					r.Header.Set("Authorization", "Bearer "+token)
					want := token == metricsToken && request == "GET /metrics"
					if got := newBackups(admin).access.permit(httptest.NewRecorder(), r); got != want {
						t.Errorf("%s at %s with %q, admin token %q: permitted %v", request, host, token, admin, got)
					}
				}
			}
		}
	}
}
