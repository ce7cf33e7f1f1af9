package reservation

import (
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"
)

func TestReportLoadIsSentOnceAndMovesOn(t *testing.T) {
	var requests atomic.Int32
	respond := func(status int, body string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			requests.Add(1)
			sent, _ := io.ReadAll(r.Body)
			const want = `{"responses":3,"seconds":1.5,"failures":1,"slow_seconds":2,"base":7}`
			if string(sent) != want || r.URL.EscapedPath() != "/v1/semaphores/shop%2Fdoor/load" {
				t.Errorf("%s: %s", r.URL, sent)
			}
			w.WriteHeader(status)
			_, _ = io.WriteString(w, body)
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	report := func(c *Client) (Admission, error) {
		load := Load{Responses: 3, Failures: 1, Time: 1500 * time.Millisecond}
		return c.ReportLoad(t.Context(), "shop/door", LoadReport{Load: load, Slow: 2 * time.Second, Base: 7})
	}

	c := connect(t, respond(503, `{"code":"no_leader"}`)+","+respond(200, `{"limit":4,"base":8,"braking":true}`), Options{})
	is(t, ErrIndeterminate, failure(report(c)))
	if got, err := report(c); err != nil || got != (Admission{Limit: 4, Base: 8, Braking: true}) || requests.Load() != 2 {
		t.Errorf("%+v, %v after %d requests", got, err, requests.Load())
	}
}
