package admin

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
)

// listTime replaces answerTime for a listing of keys, unless it reports its progress.
const listTime = time.Minute

func wantsProgress(r *http.Request) bool { return r.URL.Query().Get("progress") == "true" }

// listing is short for a scan of the keys. Listings have their own places, so that they cannot keep
// out a scrape. One that reports its progress has no time limit: its caller can tell if it stalls.
func (p *pages) listing(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("key") {
			p.short(h).ServeHTTP(w, r)
			return
		}
		if !wantsProgress(r) {
			ctx, cancel := context.WithTimeout(r.Context(), listTime)
			defer cancel()
			r = r.WithContext(ctx)
		}
		admit(p.listings, h, lasting(w), r)
	})
}

// progressLines writes the lines that precede the response to GET /keys?progress=true.
type progressLines struct {
	w      http.ResponseWriter
	source Source
	wanted bool
	last   answer.Progress // zero until one has been written
}

// report writes a line if the scan has advanced.
func (p *progressLines) report(scanned int) {
	if !p.wanted || scanned == p.last.Scanned {
		return
	}
	if p.last == (answer.Progress{}) {
		p.w.Header().Set("Content-Type", "application/json")
		p.last.Total = p.source.Numbers().Table.Keys
	}
	p.last.Scanned = scanned
	p.last.Total = max(p.last.Total, scanned)
	// A failed write ends the request's context, and with it the scan.
	_ = json.NewEncoder(p.w).Encode(p.last)
	_ = http.NewResponseController(p.w).Flush()
}

// fail reports why there is no list. After a line of progress, it can only abort the response.
func (p *progressLines) fail(err error) {
	switch {
	case p.last != answer.Progress{}:
		panic(http.ErrAbortHandler)
	case errors.Is(err, context.DeadlineExceeded):
		http.Error(p.w, "the scan took too long; add progress=true to wait for it", http.StatusServiceUnavailable)
	default:
		http.Error(p.w, err.Error(), http.StatusServiceUnavailable)
	}
}
