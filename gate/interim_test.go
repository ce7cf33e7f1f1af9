package gate

import (
	"fmt"
	"io"
	"net/http"
	"testing"
)

// afterInterim sends every kind of interim response before next responds.
func afterInterim(next http.Handler) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Link", "</static/shop.css>; rel=preload")
		for _, status := range []int{http.StatusContinue, http.StatusProcessing, http.StatusEarlyHints} {
			w.WriteHeader(status)
		}
		w.Header().Del("Link")
		next.ServeHTTP(w, r)
	}
}

func TestInterimResponsesAreDropped(t *testing.T) {
	s := newSite(t, 1)
	s.shopURL = serve(t, afterInterim(s.shop))
	g := s.gate()
	rest := " HTTP/1.1\nHost: shop\nCookie: " + g.admitted().Cookie + "\n"

	c := g.dial("GET /" + rest + "\n")
	page := c.response()
	want(t, page, 200, "<h1>Shop")
	equal(t, "a header of the hints", page.Header.Get("Link"), "")

	want(t, g.dial("GET /socket"+rest+socketHeaders).response(), 101, "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=")

	c = g.dial("POST /upload" + rest + "Content-Length: 5\nExpect: 100-continue\n\n")
	want(t, c.response(), 100)
	_, err := io.WriteString(c, "hello")
	must(t, err)
	counted := c.response()
	equal(t, "the response after the gate's own 100", fmt.Sprint(counted.Status, " ", counted.Body), "200 5")
}
