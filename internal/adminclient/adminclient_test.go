package adminclient

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
)

func TestTokenPrecedence(t *testing.T) {
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte("from-file\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for want, variables := range map[string]map[string]string{
		"":          {},
		"plain":     {"ADMIN_TOKEN": "plain"},
		"from-file": {"ADMIN_TOKEN": "plain", "ADMIN_TOKEN_FILE": file},
		"prefixed":  {"TICKETING_ADMIN_TOKEN": "prefixed", "ADMIN_TOKEN_FILE": file + ".missing"},
	} {
		got, _, err := Token(func(name string) (string, bool) {
			value, ok := variables[name]
			return value, ok
		})
		if got != want || err != nil {
			t.Errorf("%v: got %q, %v; want %q", variables, got, err, want)
		}
	}
}

func TestBaseURL(t *testing.T) {
	for _, start := range []func(http.Handler) *httptest.Server{httptest.NewServer, httptest.NewTLSServer} {
		server := start(http.NotFoundHandler())
		t.Cleanup(server.Close)
		for _, node := range []string{server.Listener.Addr().String(), server.URL, server.URL + "/"} {
			got, err := BaseURL(t.Context(), node, server.Client().Do)
			if got != server.URL || err != nil {
				t.Errorf("%s: got %q, %v; want %q", node, got, err, server.URL)
			}
		}
	}
	if _, err := BaseURL(t.Context(), "two words", nil); !errors.Is(err, ErrAddress) {
		t.Errorf("got %v, want ErrAddress", err)
	}
}
