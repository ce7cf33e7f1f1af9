package gate

import (
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
)

// set changes the semaphore, and has the gates read it as they do every second.
func (s *site) set(c reservation.Controls) {
	must(s.t, s.server.Admin().SetSemaphore(s.t.Context(), "door", c))
	for _, g := range s.gates {
		g.room.queue.Watch(s.t.Context())
	}
}

func TestTheMessageShowsAsTextInEveryState(t *testing.T) {
	const shown = `>&lt;b&gt;Standing&lt;/b&gt; is sold out</p>`
	s := newSite(t, 0)
	b := s.gate().waiter()
	s.set(reservation.Controls{Message: new("<b>Standing</b> is sold out")})
	want(t, b.Visit("/"), 429, `"state":"waiting"`, shown)
	want(t, b.Send("POST", "/.gate/poll"), 200, `"message":"\u003cb\u003eStanding`)
	s.pause()
	want(t, b.Visit("/"), 429, `"state":"paused"`, shown)
	must(t, s.server.Admin().CloseSemaphore(t.Context(), "door", "Over"))
	s.set(reservation.Controls{Message: new("<b>Standing</b> is sold out")}) // the reason has replaced it
	want(t, b.Visit("/"), 429, `"state":"closed"`, ">Over</p>", shown)
	s.failWith(503)
	want(t, b.Visit("/"), 429, `"state":"outage"`, shown)
	s.connect(s.server)
	s.set(reservation.Controls{Message: new("")})
	equal(t, "a removed message shows", strings.Contains(b.Visit("/").Body, "Standing"), false)
}

func TestThePageAnnouncesADrawAndItsTime(t *testing.T) {
	const draw = ">Places are drawn at random"
	s := newSite(t, 1)
	g := s.gate()
	opening := s.server.Now().Add(time.Hour)
	s.set(reservation.Controls{OpenAt: opening})
	equal(t, "a draw without shuffle", g.room.queue.Announce(queue.Place{State: queue.StateCountdown}).Drawn, false)

	s.set(reservation.Controls{Shuffle: new(true)})
	b := g.browser()
	want(t, b.Visit("/"), 429, draw, opening.UTC().Format(">2006-01-02 15:04 UTC<"))
	s.pause()
	want(t, b.Visit("/"), 429, draw)
	s.set(reservation.Controls{OpenNow: true})
	equal(t, "a draw after the opening", strings.Contains(b.Visit("/").Body, draw), false)
}
