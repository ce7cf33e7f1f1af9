package reservation

import (
	"encoding/json"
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

func TestAForeignPageIsNoSeatMap(t *testing.T) {
	for _, body := range []string{`{}`, `{"keys":{}}`, `{"keys":null}`, `{"keys":["a"]}`, `<html>`} {
		if got, err := lookUpFrom(t, body, "a"); err == nil {
			t.Errorf("%s gave %v", body, got)
		}
	}
}

const plainLookup = `{"keys":{"a":"free","b":"held"}}` + "\n"

func TestTheUsualLookupTakesTheShortcut(t *testing.T) {
	if !new(lookupBody).readPlain([]byte(plainLookup)) {
		t.Errorf("%s is not plain", plainLookup)
	}
}

func FuzzPlainLookup(f *testing.F) {
	f.Add(plainLookup)
	f.Add(plainLookup[:20])
	f.Add("}}\n")
	f.Add(`{"keys":{"a":"free","a":"held","":""}}` + "\n")
	f.Add(`{"keys":{"a\"":"free"}}` + "\n")
	f.Add(`{"keys":{"a":"free"},"keys":{"b":"held"}}` + "\n")
	f.Fuzz(func(t *testing.T, body string) {
		var got, want lookupBody
		if !got.readPlain([]byte(body)) {
			return
		}
		if err := json.Unmarshal([]byte(body), &want); err != nil || !maps.Equal(got.Keys, want.Keys) {
			t.Errorf("got %v, want %v and %v", got.Keys, want.Keys, err)
		}
	})
}
