package httpapi

import (
	"context"
	"fmt"
	"hash/crc32"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// generalLookupPath is a spelling of lookupPath that only the general route serves.
const generalLookupPath = "/v1/keys/%6Cookup"

// plainLookups take the short route.
var plainLookups = []string{
	`{"keys":[]}`, `{"keys":["k"]}`, `{"keys":["c","a","b","a","ab","B"]}`, " {\r\n\"keys\"\t: [ \"a\" , \"b\" ] }\n", `{"\u006beys":["k"]}`,
	`{"keys":["a\/b","a/b","\"","\\","\\u0041","<&>",",:[]{}"]}`, `{"keys":["\b\f\r\t","\u0000\u001f\u007f","\u00A0"]}`,
	`{"keys":["é","\u00e9","席","\ud83c\udfab","🎫","\uffff","\ufffd"]}`, "{\"keys\":[\"\u2028\",\"\ufffd\"]}", `{"keys":["\\\u2029"]}`,
	`{"keys":["` + strings.Repeat(`\u00e9`, maxKeyBytes/2) + `"]}`,
}

// nearlyPlainLookups do not.
var nearlyPlainLookups = []string{
	``, ` `, `null`, `[]`, `{}`, `{"keys":null}`, `{"keys":"k"}`, `{"keys":{}}`, `{"Keys":["k"]}`, `"{""keys""[""]""}"`, "\ufeff{\"keys\":[]}",
	`{"keys":["k"]`, `{"keys":["k"`, `{"keys":["k`, `{"keys":["k",]}`, `{"keys":["k" "j"]}`, `{"keys":["k"]}{}`, `{"keys":["k"]},`, `{"keys":["k"]}"`,
	`{"keys":["k"],"keys":["j"]}`, `{"keys":["k"],"x":1}`, `{"x":1,"keys":["k"]}`, `{"keys":[null]}`, `{"keys":[1]}`, `{"keys":[["k"]]}`,
	`{"keys":[""]}`, `{"keys":["a b"]}`, `{"keys":["a\u0020b"]}`, `{"keys":["k\n"]}`, "{\"keys\":[\"\t\"]}", `{"keys":["\x"]}`,
	"{\"keys\":[\"\xff\"]}", "{\"keys\":[\"\xed\xa0\x80\"]}", `{"keys":["\ud83c"]}`, `{"keys":["\udfab\ud83c"]}`, `{"keys":["\ud83c\u0041"]}`,
	`{"keys":["` + strings.Repeat("k", maxKeyBytes+1) + `"]}`, `{"keys":["k` + strings.Repeat("é", maxKeyBytes/2) + `"]}`,
}

// stateByName gives each key a state that does not depend on its position.
func stateByName(name string) locktable.KeyState {
	states := [...]locktable.KeyState{locktable.Free, locktable.Held, locktable.WaitedFor}
	return states[crc32.ChecksumIEEE([]byte(name))%uint32(len(states))]
}

// lookupRoutes serves a lookup with and without the short route.
type lookupRoutes struct {
	api      *API
	outcome  Outcome
	header   http.Header
	executed []Request
}

func newLookupRoutes(t testing.TB, clients ...Client) *lookupRoutes {
	routes := &lookupRoutes{outcome: Done, header: http.Header{}}
	routes.api = startAPI(t, func(_ context.Context, r *Request) Result {
		routes.executed = append(routes.executed, *r)
		if routes.outcome != Done {
			return Result{Outcome: routes.outcome, Reason: "<full>"}
		}
		return LookUp(r.Keys, stateByName)
	}, clients...)
	return routes
}

func (routes *lookupRoutes) serve(path, body string) exchange {
	r := httptest.NewRequest(http.MethodPost, "http://localhost"+path, strings.NewReader(body))
	r.Header = routes.header.Clone()
	w := httptest.NewRecorder()
	routes.executed = nil
	routes.api.serve(w, r)
	return exchange{routes.executed, w.Code, w.Header(), w.Body.String()}
}

// compare returns the status on which both routes agree.
func (routes *lookupRoutes) compare(t *testing.T, body string) int {
	t.Helper()
	want := routes.serve(generalLookupPath, body)
	got := routes.serve(lookupPath, body)
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%.200q:\n got %+v\nwant %+v", body, got, want)
	}
	if _, plain := plainKeyList([]byte(body)); !plain && want.Status == http.StatusOK {
		t.Errorf("%.200q: valid, but not plain", body)
	}
	return want.Status
}

func TestPlainLookupsAreServedAsOnTheGeneralRoute(t *testing.T) {
	routes := newLookupRoutes(t)
	for outcome, status := range map[Outcome]int{Done: 200, Busy: 429, Upgrading: 503} {
		routes.outcome = outcome
		for _, body := range append(plainLookups, keysBody(maxLookupKeys)) {
			for _, accept := range []string{"", "*/*", "json", "text/html, application/json;q=0.1"} {
				routes.header.Set("Accept", accept)
				if got := routes.compare(t, body); got != status {
					t.Errorf("%.200q: got status %d, want %d", body, got, status)
				}
			}
		}
	}
	for _, body := range append(nearlyPlainLookups, keysBody(maxLookupKeys+1), keysBody(maxBodyValues)) {
		if _, plain := plainKeyList([]byte(body)); plain {
			t.Errorf("%.200q: plain", body)
		}
		routes.compare(t, body)
	}
}

func TestAPlainLookupStaysWithinItsPrefixes(t *testing.T) {
	const token = "0123456789abcdef"
	routes := newLookupRoutes(t, Client{Name: "shop", Token: []byte(token), Prefixes: []string{"shop/"}})
	routes.header.Set("Authorization", "Bearer "+token)
	for body, want := range map[string]int{`{"keys":["shop\/1"]}`: 200, `{"keys":["shop/1","zoo/1"]}`: 403} {
		if got := routes.compare(t, body); got != want {
			t.Errorf("%s: got status %d, want %d", body, got, want)
		}
	}
}

func TestALookupGivesEachKeyItsOwnState(t *testing.T) {
	const want = `{"keys":{"a":"%s","b":"%s","c":"%s","d":"%s"}}` + "\n"
	got := newLookupRoutes(t).serve(lookupPath, `{"keys":["d","b","d","c","a"]}`)
	states := LookUp([]string{"a", "b", "c", "d"}, stateByName).States
	if got.Body != fmt.Sprintf(want, states[0], states[1], states[2], states[3]) {
		t.Errorf("got %s, want the states %v", got.Body, states)
	}
}

func TestOnlyAPlainLookupBypassesTheMux(t *testing.T) {
	routes := newLookupRoutes(t)
	routes.api.mux = http.NewServeMux()
	for path, want := range map[string]int{lookupPath: 200, generalLookupPath: 404, lookupPath + "?x=1": 404} {
		if got := routes.serve(path, `{"keys":["k"]}`); got.Status != want {
			t.Errorf("%s: got status %d, want %d", path, got.Status, want)
		}
	}
}

func FuzzPlainLookups(f *testing.F) {
	for _, body := range append(plainLookups, nearlyPlainLookups...) {
		f.Add(body)
	}
	routes := newLookupRoutes(f)
	f.Fuzz(func(t *testing.T, body string) { routes.compare(t, body) })
}

// discardedResponse keeps only the status.
type discardedResponse struct {
	header http.Header
	status int
}

func (w *discardedResponse) Header() http.Header         { return w.header }
func (w *discardedResponse) WriteHeader(status int)      { w.status = status }
func (w *discardedResponse) Write(b []byte) (int, error) { return len(b), nil }

// BenchmarkLookup times a request without its connection and the lock table.
func BenchmarkLookup(b *testing.B) {
	a := startAPI(b, func(_ context.Context, r *Request) Result {
		return LookUp(r.Keys, func(string) locktable.KeyState { return locktable.Free })
	})
	spellings := []struct{ name, format string }{{"ascii", `"show-7/seat-%d"`}, {"escaped", `"op\u00e9ra\/\"A\"-%d"`}}
	routes := []struct{ name, path string }{{"plain", lookupPath}, {"general", generalLookupPath}}
	for _, spelling := range spellings {
		for _, count := range []int{1, 20, maxLookupKeys} {
			keys := make([]string, count)
			for i := range keys {
				keys[i] = fmt.Sprintf(spelling.format, i)
			}
			body := `{"keys":[` + strings.Join(keys, ",") + `]}`
			for _, route := range routes {
				b.Run(fmt.Sprintf("%s/keys=%d/route=%s", spelling.name, count, route.name), func(b *testing.B) {
					timeLookup(b, a, route.path, body)
				})
			}
		}
	}
}

func timeLookup(b *testing.B, a *API, path, body string) {
	reader := strings.NewReader(body)
	r := httptest.NewRequest(http.MethodPost, "http://localhost"+path, reader)
	b.ReportAllocs()
	for b.Loop() {
		reader.Reset(body)
		w := &discardedResponse{header: http.Header{}}
		a.serve(w, r)
		if w.status != http.StatusOK {
			b.Fatalf("got status %d", w.status)
		}
	}
}
