// Package dashboard is the page that shows an operator within seconds whether a sale is healthy, and GET /live, which feeds it.
// It decides what the last 15 minutes look like; it refuses to know how numbers are counted, how the leader is reached, and who
// may read: its caller brings a Source and stands in front of both. One goroutine runs the Feed, those of HTTP requests read it.
package dashboard

import (
	"embed"
	"io/fs"
	"net/http"
	"strings"

	"github.com/ticketing-go/ticketing/internal/chart"
)

//go:embed page
var files embed.FS

// policy lets the page load and ask nothing but this daemon, run no script that is written into it, and be in no frame.
const policy = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'"

// Page serves the page and what it loads. Its paths are relative, so that it may stand behind a proxy under any path.
func Page() http.Handler {
	page, err := fs.Sub(files, "page")
	if err != nil {
		panic(err) // the folder is built in
	}
	static := http.FileServerFS(page)
	charts := map[string][2]string{
		"/chart.js": {"text/javascript; charset=utf-8", chart.Script}, "/chart.css": {"text/css; charset=utf-8", chart.Style},
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h := w.Header()
		h.Set("Content-Security-Policy", policy)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Referrer-Policy", "no-referrer")
		h.Set("Cache-Control", "no-cache")
		if file, ok := charts[r.URL.Path]; ok {
			h.Set("Content-Type", file[0])
			_, _ = strings.NewReader(file[1]).WriteTo(w) // a reader that has gone needs no answer
			return
		}
		static.ServeHTTP(w, r)
	})
}
