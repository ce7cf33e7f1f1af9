package visitor

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
)

// site responds to /set with the query as its Set-Cookie, to /to with a redirect to the query, and otherwise with the cookies.
func site(t *testing.T) (*Browser, func(uri string) *http.Request) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/set":
			w.Header().Set("Set-Cookie", r.FormValue("cookie"))
			http.Redirect(w, r, "/", http.StatusFound)
		case "/to":
			w.Header().Set("Location", r.URL.RawQuery)
			w.WriteHeader(http.StatusFound)
		case "/loop":
			http.Redirect(w, r, "/loop", http.StatusFound)
		default:
			io.WriteString(w, r.Header.Get("Cookie"))
		}
	}))
	t.Cleanup(server.Close)
	return &Browser{Client: server.Client()}, func(uri string) *http.Request {
		r, err := http.NewRequest(http.MethodGet, server.URL+uri, http.NoBody)
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
}

func TestARedirectCarriesTheLatestCookies(t *testing.T) {
	b, get := site(t)
	for _, step := range []struct{ set, want string }{
		{"gate=1", "gate=1"},
		{"gate_2=2", "gate=1; gate_2=2"},
		{"gate=3", "gate_2=2; gate=3"},
		{"gate_2=%3BMax-Age=0", "gate=3"},
	} {
		got, err := b.Navigate(get("/set?cookie=" + step.set))
		if err != nil || got.Body != step.want {
			t.Errorf("after %s: %q, %v; want %q", step.set, got.Body, err, step.want)
		}
	}
}

func TestBadRedirects(t *testing.T) {
	b, get := site(t)
	for _, uri := range []string{"/loop", "/to", "/to?http://127.0.0.1:1/"} {
		if _, err := b.Navigate(get(uri)); !errors.Is(err, ErrBadRedirect) {
			t.Errorf("%s: %v", uri, err)
		}
	}
}

func TestAShopsRedirectIsNoAdmission(t *testing.T) {
	b, get := site(t)
	got, admitted, err := b.Join(get("/to?/"))
	if err != nil || admitted || got.Status != http.StatusFound {
		t.Errorf("%+v, admitted %v, %v", got, admitted, err)
	}
}
