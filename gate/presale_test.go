package gate

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/presale"
)

// adminDoors marks doors as a gate with admin access does.
type adminDoors struct{ admin *reservation.Admin }

func (d adminDoors) MarkPresale(ctx context.Context, door string) error {
	return d.admin.SetSemaphore(ctx, presale.Mark(door), reservation.Controls{Capacity: new(0)})
}

func (adminDoors) PublicCommand(door string) string  { return "make-public-" + door }
func (adminDoors) PresaleCommand(door string) string { return "start-presale-" + door }

func (s *site) remembering(c *Config) { c.Doors = adminDoors{s.server.Admin()} }

func (s *site) makePublic(door string) {
	word := reservation.Controls{Capacity: new(0), Message: new(presale.PublicMessage)}
	must(s.t, s.server.Admin().SetSemaphore(s.t.Context(), presale.Mark(door), word))
}

func (s *site) awaitAudience(door string, want presale.State) {
	s.t.Helper()
	eventually(s.t, "the door's mark has changed", func() bool {
		mark, err := s.server.Reservations().Semaphore(s.t.Context(), presale.Mark(door))
		return err == nil && presale.StateOf(mark.Message) == want
	})
}

func TestAGateWithoutCodesLetsNobodyIntoAPresale(t *testing.T) {
	s := newSite(t, 1)
	first := s.gate(s.remembering)
	inside, waiter := first.admitted(), first.waiter()
	s.gate(s.remembering, newListFile(t, annsCode).asCodes)
	s.awaitAudience("door", presale.Presale)

	g := s.gate(s.remembering, newListFile(t, bobsCode).asStaff)
	s.server.SetSemaphore("door", 10)
	want(t, g.browser().Visit("/"), 429, `"state":"outage"`)
	equal(t, "the state of an earlier waiter", g.as(waiter).Poll().State, "outage")
	equal(t, "a guest passes", passes(g.browser()), false)
	equal(t, "a buyer who is inside passes", passes(g.as(inside)), true)
	equal(t, "staff pass", passes(g.withCode(bobsCode)), true)
	g.awaitMetric("server_errors_total 0")
	s.awaitLog("command=make-public-door")

	s.makePublic("door")
	eventually(t, "the waiter enters", func() bool { return g.as(waiter).Poll().State == "admitted" })
	equal(t, "a guest passes", passes(g.browser()), true)
}

func TestAPresaleOutlastsAnOutage(t *testing.T) {
	s := newSite(t, 10)
	s.server.SetSemaphore(presale.Mark("door"), 0)
	working := *s.api.Load()
	s.replaceServer(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/semaphores/"+presale.Mark("door") {
			w.WriteHeader(http.StatusBadGateway)
			return
		}
		working.ServeHTTP(w, r)
	})
	g := s.gate(s.remembering)
	want(t, g.browser().Visit("/"), 429, `"state":"outage"`)
	equal(t, "a guest passes", passes(g.browser()), false)
	s.wantRoom(0, 0)
	s.wantShopUntouched()
}

func TestAGateThatHoldsJoinsLetsNoGuestPass(t *testing.T) {
	s := newSite(t, 10)
	var holds atomic.Bool
	holds.Store(true)
	g := s.gate(func(c *Config) { c.HoldsJoins = holds.Load })
	want(t, g.browser().Visit("/"), 429, `"state":"outage"`)
	equal(t, "a guest passes", passes(g.browser()), false)
	s.wantShopUntouched()

	holds.Store(false)
	equal(t, "a guest passes afterwards", passes(g.browser()), true)
}

func TestAGateThatHoldsJoinsAdmitsNoWaiter(t *testing.T) {
	for name, hasCodes := range map[string]bool{"public": false, "presale": true} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 1)
			var holds atomic.Bool
			changes := []func(*Config){func(c *Config) { c.HoldsJoins = holds.Load }}
			if hasCodes {
				changes = append(changes, newListFile(t, annsCode, bobsCode).asCodes)
			}
			g := s.gate(changes...)
			inside, waiter := g.browser(), g.browser()
			if hasCodes {
				inside, waiter = g.withCode(annsCode), g.withCode(bobsCode)
			}
			want(t, inside.Visit("/"), 200)
			want(t, waiter.Visit("/"), 429, `"state":"waiting"`)

			holds.Store(true)
			s.server.SetSemaphore("door", 10)
			equal(t, "the waiter's state", waiter.Poll().State, "outage")
			want(t, waiter.Visit("/"), 429, `"state":"outage"`)
			want(t, waiter.Send("POST", "/order"), 429)
			equal(t, "a buyer who is inside passes", passes(inside), true)

			holds.Store(false)
			equal(t, "the waiter's state afterwards", waiter.Poll().State, "admitted")
			g.awaitMetric("joins_total 2")
		})
	}
}

func TestStrayCodesAffectOnlyTheirOwnGate(t *testing.T) {
	s := newSite(t, 10)
	s.makePublic("door")
	stray, other := s.gate(s.remembering, newListFile(t, annsCode).asCodes), s.gate(s.remembering)
	s.awaitLog("command=start-presale-door")
	s.awaitAudience("door", presale.Public)
	other.admitted()
	want(t, stray.browser().Visit("/"), 429, `"state":"code"`)
	want(t, stray.withCode(annsCode).Visit("/"), 200, "<h1>Shop")

	must(t, s.server.Admin().DeleteSemaphore(t.Context(), presale.Mark("door"))) // as a reset does
	s.awaitAudience("door", presale.Presale)
	eventually(t, "the other gate lets no guest pass", func() bool { return !passes(other.browser()) })
}

func TestARoomThatLosesItsCodesLetsNobodyIn(t *testing.T) {
	v := newVenue(t, rockRow, jazzRow+newListFile(t, annsCode).path)
	v.server.SetSemaphore("rock", 10)
	g := v.gate(v.remembering)
	v.awaitAudience("jazz", presale.Presale)

	v.edit(g, rockRow, jazzRow)
	g.visitor("/club/jazz/", 429, `"state":"outage"`)
	g.visitor("/club/rock/", 200)
	v.makePublic("jazz")
	eventually(t, "a buyer enters", func() bool { return g.browser().Visit("/club/jazz/").Status == http.StatusOK })
}
