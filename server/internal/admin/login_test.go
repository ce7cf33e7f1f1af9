package admin

import (
	"net"
	"net/http"
	"strings"
	"testing"
)

// A remote browser is asked for the token, which then lets it read but change nothing.
func TestBrowserIsAskedForTheToken(t *testing.T) {
	const page = "text/html,*/*;q=0.8"
	for _, c := range []struct {
		request, host, accept string
		user, password        string
		status                int // 0: it may go on
		scheme                string
	}{
		{"GET /", "10.0.0.1", page, "", "", 401, "Basic"},
		{"GET /", "alias.example", page, "", "", 401, "Basic"},
		{"GET /", "10.0.0.1", page, "me", "wrong", 401, "Basic"},
		{"GET /", "10.0.0.1", page, adminToken, "wrong", 401, "Basic"},
		{"GET /", "10.0.0.1", page, "me", adminToken, 0, ""},
		{"GET /", "10.0.0.1", page, adminToken, "", 0, ""},
		{"GET /live", "alias.example", "text/event-stream", "", adminToken, 0, ""},
		{"GET /metrics", "10.0.0.1", "*/*", "", "", 401, "Bearer"},
		{"POST /keys/k/release", "10.0.0.1", page, "me", adminToken, 401, "Bearer"},
		{"DELETE /semaphores/door", "alias.example", page, "me", adminToken, 421, ""},
	} {
		method, path, _ := strings.Cut(c.request, " ")
		r := requestTo(method, path, &net.TCPAddr{IP: net.IPv4(10, 0, 0, 1)})
		r.Host = c.host
		r.Header.Set("Accept", c.accept)
		if c.user+c.password != "" {
			r.SetBasicAuth(c.user, c.password)
		}
		w := &answered{header: http.Header{}}
		ok := newAccess([]byte(adminToken), nil).permit(w, r)
		scheme, _, _ := strings.Cut(w.header.Get("WWW-Authenticate"), " ")
		if w.status != c.status || ok != (c.status == 0) || scheme != c.scheme {
			t.Errorf("%+v: status %d, scheme %q, permitted %v", c, w.status, scheme, ok)
		}
	}
}
