package reservation

import (
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"testing"
)

// lookUpFrom looks up keys at a server that responds with body.
func lookUpFrom(t *testing.T, body string, keys ...string) (map[string]KeyState, error) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, body)
	}))
	defer server.Close()
	c, err := New(server.URL, Options{})
	must(t, err)
	defer c.Close()
	return c.Lookup(t.Context(), keys)
}

func TestALookupKeepsUnusualNames(t *testing.T) {
	const body = `{"keys":{"keys":"free","Keys":"held","a\"b\\":"queued","é\u2028":"held"}}`
	want := map[string]KeyState{"keys": KeyFree, "Keys": KeyHeld, `a"b\`: KeyQueued, "é\u2028": KeyHeld}
	got, err := lookUpFrom(t, body, "keys", "Keys", `a"b\`, "é\u2028")
	if err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
}

func TestAForeignPageIsNoLookup(t *testing.T) {
	for _, body := range []string{`{}`, `{"keys":{}}`, `{"keys":null}`, `{"keys":["a"]}`, `<html>`} {
		if got, err := lookUpFrom(t, body, "a"); err == nil {
			t.Errorf("%s gave %v", body, got)
		}
	}
}
