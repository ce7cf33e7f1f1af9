package admin

import (
	"encoding/json"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func issueCode(t *testing.T, links *signIn) string {
	t.Helper()
	r := httptest.NewRequest(http.MethodPost, "/sign-in/link", nil)
	r.Header.Set("Authorization", "Bearer "+adminToken)
	w := httptest.NewRecorder()
	links.issue(w, r)
	var link struct{ Path string }
	err := json.Unmarshal(w.Body.Bytes(), &link)
	code, ok := strings.CutPrefix(link.Path, "/sign-in.html#")
	if err != nil || !ok || strings.Contains(code, adminToken) {
		t.Fatalf("the link is %s: %v", w.Body, err)
	}
	return code
}

func TestSignInLinkWorksOnceAndExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		links := new(signIn)
		try := func(what, code string, works bool) {
			t.Helper()
			w := httptest.NewRecorder()
			links.redeem(w, httptest.NewRequest(http.MethodPost, "/sign-in", strings.NewReader(code)))
			if strings.Contains(w.Body.String(), adminToken) != works || (w.Code == http.StatusOK) != works {
				t.Errorf("%s: %d %s", what, w.Code, w.Body)
			}
		}
		try("no link", "", false)
		replaced := issueCode(t, links)
		code := issueCode(t, links)
		for _, wrong := range []string{replaced, "", code[1:], code + "A", strings.ToLower(code)} {
			try("another code", wrong, false)
		}
		time.Sleep(signInLifetime - time.Second)
		try("the first use", code, true)
		try("the second use", code, false)

		code = issueCode(t, links)
		time.Sleep(signInLifetime)
		try("a late use", code, false)
	})
}

func TestOnlyTheUseOfASignInLinkNeedsNoToken(t *testing.T) {
	for request, isOpen := range map[string]bool{
		"GET /sign-in.html": true, "GET /sign-in.js": true, "POST /sign-in": true,
		"POST /sign-in/link": false, "POST /sign-in/": false, "GET /sign-in.js/../keys": false, "GET /api.js": false,
	} {
		method, path, _ := strings.Cut(request, " ")
		for _, ip := range []net.IP{net.IPv4(127, 0, 0, 1), net.IPv4(10, 0, 0, 1)} {
			r := requestTo(method, path, &net.TCPAddr{IP: ip})
			r.Host = ip.String()
			got := newAccess([]byte(adminToken), nil).permit(httptest.NewRecorder(), r)
			if got != (isOpen && ip.IsLoopback()) {
				t.Errorf("%s at %s: permitted is %v", request, ip, got)
			}
		}
	}
}
