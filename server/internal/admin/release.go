package admin

import (
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/server/internal/dashboard"
)

// Why a Source has not released a key by force. Either way nothing was changed.
var (
	ErrNotHeld    = errors.New("the token does not hold this key any more: nothing was changed")
	ErrNotLeading = errors.New("this node does not lead any more: look who holds the key, and ask again")
)

// statusUnsure answers a release that may have taken effect, or may yet.
const statusUnsure = http.StatusBadGateway

// maxWhyBytes leaves room for the operator's address in a record.
const maxWhyBytes = 200

// release is POST /keys/KEY/release and POST /keys/release?key=KEY.
func (p *pages) release(w http.ResponseWriter, r *http.Request) {
	key, ok := keyOf(r, "/release")
	if !ok {
		http.Error(w, "unknown route; use POST /keys/KEY/release", http.StatusNotFound)
		return
	}
	var q answer.Release
	body := json.NewDecoder(r.Body)
	body.DisallowUnknownFields()
	if err := body.Decode(&q); err != nil {
		status := http.StatusBadRequest
		if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
			status = http.StatusRequestEntityTooLarge
		}
		http.Error(w, `the body must be {"token": NUMBER, "why": "TEXT"}: `+err.Error(), status)
		return
	}
	if q.Token == 0 {
		http.Error(w, "token must be the holder's fencing token", http.StatusBadRequest)
		return
	}
	if q.Why = strings.TrimSpace(q.Why); q.Why == "" || len(q.Why) > maxWhyBytes || !utf8.ValidString(q.Why) || strings.ContainsFunc(q.Why, unicode.IsControl) {
		http.Error(w, "why must be 1..200 bytes of text on one line", http.StatusBadRequest)
		return
	}
	by, _, _ := net.SplitHostPort(operatorOf(r))
	holder, _, _ := p.source.Key([]byte(key), 0)
	switch err := p.source.Release(r.Context(), []byte(key), q.Token, by+": "+q.Why); {
	case err == nil:
	case errors.Is(err, ErrNotHeld):
		http.Error(w, err.Error(), http.StatusConflict)
		return
	case errors.Is(err, ErrNotLeading):
		http.Error(w, "this node lost leadership; check the key's holder and retry", http.StatusServiceUnavailable)
		return
	default:
		http.Error(w, err.Error(), statusUnsure)
		return
	}
	fields := []any{"key", key, "token", q.Token, "holder", holder.Client, "by", by, "why", q.Why}
	if len(holder.AlsoHeld) > 0 {
		fields = append(fields, "also", strings.Join(holder.AlsoHeld, " "))
	}
	p.log.Warn("released by force", fields...)
	released := append([]string{key}, holder.AlsoHeld...)
	p.feed.Mark(dashboard.Mark{Text: "Released " + strings.Join(released, ", "), More: q.Why, Chart: "operator"})
	_, _ = w.Write([]byte("released\n"))
}
