package gate

import (
	"net/http"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/internal/pause"
)

const (
	// maxSkew is how far the clocks of two gates may differ without disturbing a waiting page.
	maxSkew = 10 * time.Second
	// reloadPause is the least time between two reloads of a page whose room has ended at one gate,
	// but not yet at another.
	reloadPause = time.Second
)

// serveNearSwitch serves a request from a room that is off here, but may be on at another gate. It
// reports false for any other request. It takes only routes of the gate, so what reaches the shop
// still depends on this gate's clock alone.
func (s *season) serveNearSwitch(w http.ResponseWriter, r *http.Request) bool {
	isPoll := r.URL.Path == pollRoute
	isCookieTest := r.URL.Path == enterRoute && r.Method == http.MethodGet
	if !isPoll && !isCookieTest {
		return false
	}
	plan, now, named := s.plan.Load(), s.base.cfg.Now(), r.Header.Get(roomHeader)
	for i, near := range plan.rooms {
		row := &plan.rows[i]
		isAboutToStart := row.From.After(now) && !row.From.After(now.Add(maxSkew))
		hasJustEnded := row.HasEnded(now) && !row.HasEnded(now.Add(-maxSkew))
		if !isAboutToStart && !hasJustEnded {
			continue
		}
		switch {
		case !near.readRequest(w, r).hasTicket():
		case isCookieTest: // the browser returns cookies, though it may lack that of the room that is on
			s.off.ServeHTTP(w, r)
			return true
		case isAboutToStart && (named == "" || named == row.Name):
			near.ServeHTTP(w, r)
			return true
		case named == row.Name && pollInquiries[r.URL.RawQuery] == queue.LongPoll: // a page paces only its short polls
			pause.For(reloadPause, r.Context().Done())
			s.off.ServeHTTP(w, r)
			return true
		}
	}
	return false
}
