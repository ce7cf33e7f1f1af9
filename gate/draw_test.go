package gate

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
)

func TestAPageThatIsLeftOpenJoinsTheNextDraw(t *testing.T) {
	for name, codes := range map[string][2]bool{"no codes": {}, "after a presale": {true, false}, "another presale": {true, true}} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 0)
			list := newListFile(t, annsCode)
			gates := map[bool]*testGate{true: s.gate(list.asCodes), false: s.gate()}
			b := gates[false].ticketed()
			if codes[0] {
				b = gates[true].withCode(annsCode)
			}
			equal(t, "before the reset", b.Poll().State, queue.StateWaiting)

			admin := s.server.Admin()
			must(t, admin.CloseSemaphore(t.Context(), "door", "Sold out"))
			must(t, admin.PurgeSemaphore(t.Context(), "door", reservation.Purge{}))
			want(t, b.Send("POST", "/.gate/poll"), 200, `"state":"lost"`, `"poll_after_seconds":30`)
			s.set(reservation.Controls{OpenAt: s.server.Now().Add(time.Hour), Shuffle: new(true)})
			must(t, admin.ResumeSemaphore(t.Context(), "door"))

			b = gates[codes[1]].as(b)
			for range 2 {
				want(t, b.Send("POST", "/.gate/poll"), 200, `"state":"countdown"`, `"drawn":true`)
			}
			s.wantRoom(0, 1)
		})
	}
}

func TestAPollReplacesNoPlaceWithoutADrawAhead(t *testing.T) {
	for name, shuffle := range map[string]bool{"an opening in order of arrival": false, "a past draw": true} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 0)
			g := s.gate()
			s.set(reservation.Controls{OpenAt: s.server.Now().Add(time.Hour), Shuffle: &shuffle})
			b := g.ticketed()
			id := b.Poll().ID
			if shuffle {
				s.set(reservation.Controls{OpenNow: true})
			}
			_, err := s.server.Admin().Remove(t.Context(), reservation.Target{ID: id}, "a bot")
			must(t, err)
			equal(t, "state", b.Poll().State, queue.StateLost)
			s.wantRoom(0, 0)
		})
	}
}
