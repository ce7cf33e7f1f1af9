package admin

import (
	"bufio"
	"errors"
	"net/http"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/audit"
	"github.com/ticketing-go/ticketing/internal/input"
)

// audit is GET /audit: what this node has written, as lines of JSON.
func (p *pages) audit(w http.ResponseWriter, r *http.Request) {
	if p.auditDir == "" {
		http.Error(w, "this node has no audit log; set AUDIT_DIR", http.StatusNotFound)
		return
	}
	since, err := parseTime(r.URL.Query().Get("since"))
	if err != nil {
		http.Error(w, "since must be a time such as 2026-01-31T20:00:00Z, or seconds since 1970", http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/x-ndjson")
	out := bufio.NewWriterSize(w, 64<<10)
	err = errors.Join(audit.Copy(out, p.auditDir, r.URL.Query().Get("prefix"), since), out.Flush())
	if err == nil || r.Context().Err() != nil { // whoever asked has gone
		return
	}
	p.log.Warn("GET /audit: cannot read the audit log", "error", err.Error())
	panic(http.ErrAbortHandler) // what was sent must not look like all there is
}

// holdsShown is how many holds GET /holds tells of.
const holdsShown = 10

// holds is GET /holds?key=KEY: who had a key before, from the audit of this node, or else of the leader.
func (p *pages) holds(w http.ResponseWriter, r *http.Request) {
	if p.auditDir == "" && !p.source.Leads() {
		p.leader.pass.ServeHTTP(w, r)
		return
	}
	a := answer.Holds{Key: r.URL.Query().Get("key"), Known: p.auditDir != "", Holds: []answer.Hold{}}
	if a.Known {
		ends, since, err := audit.Last(p.auditDir, a.Key, holdsShown)
		if err != nil {
			http.Error(w, "cannot read the audit log: "+err.Error(), http.StatusInternalServerError)
			return
		}
		a.Since = since
		for i := range ends {
			e := &ends[i]
			a.Holds = append(a.Holds, answer.Hold{Holder: e.Client, Token: e.Token, Held: e.Held, Ended: e.Time, How: e.Event, Note: e.Note})
		}
	}
	writeJSON(w, &a)
}

func parseTime(given string) (time.Time, error) {
	if given == "" {
		return time.Time{}, nil
	}
	if seconds, err := strconv.ParseInt(given, 10, 64); err == nil {
		return time.Unix(seconds, 0), nil
	}
	return input.Time(given)
}
