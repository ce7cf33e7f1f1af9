package admin

import (
	"context"
	"crypto/tls"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// startNginx proxies to upstream with nginx's default proxy settings, and returns the proxy's URL.
func startNginx(t *testing.T, upstream string) string {
	t.Helper()
	nginx, err := exec.LookPath("nginx")
	if err != nil {
		t.Skip("needs nginx")
	}
	ln, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	socket, err := ln.File()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = socket.Close() }()
	dir := t.TempDir()
	config := fmt.Appendf(nil, `daemon off; error_log stderr; pid pid; events {}
		http {
			access_log off; client_body_temp_path a; proxy_temp_path b; fastcgi_temp_path c; uwsgi_temp_path d; scgi_temp_path e;
			server { listen %s; location / { proxy_pass %s; } }
		}`, ln.Addr(), upstream)
	if err := os.WriteFile(filepath.Join(dir, "nginx.conf"), config, 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), nginx, "-p", dir, "-c", "nginx.conf", "-e", "stderr")
	cmd.Env, cmd.ExtraFiles, cmd.Stderr = []string{"NGINX=3;"}, []*os.File{socket}, t.Output() // nginx inherits the listener
	cmd.Cancel = func() error { return cmd.Process.Signal(os.Interrupt) }                      // SIGKILL would orphan the worker
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { t.Log("nginx exited:", cmd.Wait()) })
	return "http://" + ln.Addr().String()
}

func TestStreamsBehindNginx(t *testing.T) {
	src, direct := startPages(t)
	proxy := startNginx(t, direct)
	w := watchKeys(t, proxy+"/watch")
	w.until()
	src.acquire(time.Second, 1, "web", "seat")
	w.until("seat held")

	live := watchKeys(t, proxy+"/live").lines
	for !strings.HasPrefix(live.Text(), "data: ") {
		if !live.Scan() {
			t.Fatalf("/live delivered no event: %v", live.Err())
		}
	}
	// A buffered /live also delivers eventually, when it has filled the buffer.
	resp, err := streamReader.Get(direct + "/live")
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if got := resp.Header.Get("X-Accel-Buffering"); got != "no" {
		t.Errorf("/live: X-Accel-Buffering is %q, want no", got)
	}
}

func TestIdleWatchOutlivesProxyTimeouts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 59*time.Second)
		defer cancel()
		w := httptest.NewRecorder()
		newPages(ctx, &pageSource{}, Config{Log: slog.New(slog.DiscardHandler)}).watchKeys(w, httptest.NewRequest(http.MethodGet, "/watch", nil))
		if !strings.HasSuffix(w.Body.String(), "\n: keep-alive\n\n") {
			t.Errorf("no keep-alive within nginx's read timeout: %q", w.Body)
		}
	})
}

func TestOnlyProbesWorkWithoutTLS(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()
	p, err := Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	p.Serve(&pageSource{}, Config{TLS: &tls.Config{Certificates: certified.TLS.Certificates}, Log: slog.New(slog.DiscardHandler)})
	defer p.Stop(t.Context())
	status := func(scheme, path, agent string) int {
		r, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, scheme+"://"+p.Addr()+path, nil)
		r.Header.Set("User-Agent", agent)
		resp, err := certified.Client().Do(r)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		return resp.StatusCode
	}
	for _, c := range []struct {
		path, agent string
		served      bool
	}{
		{"/healthz", "kube-probe/1.31", true}, {"/readyz", "kube-probe/1.31", true},
		{"/status", "kube-probe/1.31", false}, {"/healthz", "Go-http-client/1.1", false},
	} {
		plain, secure := status("http", c.path, c.agent), status("https", c.path, c.agent)
		wantPlain := http.StatusBadRequest
		if c.served {
			wantPlain = secure
		}
		if secure == http.StatusBadRequest || plain != wantPlain {
			t.Errorf("%+v: status %d over HTTP, %d over HTTPS", c, plain, secure)
		}
	}
}

func TestValidTokenPassesTheHostCheck(t *testing.T) {
	for _, c := range []struct {
		token, authorization string
		want                 int // 0: permitted
	}{
		{adminToken, "Bearer " + adminToken, 0}, {adminToken, "bearer  " + adminToken, 0},
		{adminToken, "Bearer wrong", 401}, {adminToken, "", 421}, {"", "Bearer ", 421},
	} {
		r, w := requestTo("GET", "/metrics", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}), &answered{header: http.Header{}}
		r.Host = "ticketing.shop.svc:5280"
		r.Header.Set("Authorization", c.authorization)
		if ok := newAccess([]byte(c.token), nil).permit(w, r); w.status != c.want || ok != (c.want == 0) {
			t.Errorf("%+v: status %d, permitted %v", c, w.status, ok)
		}
	}
}
