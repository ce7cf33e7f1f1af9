//go:build compat

package compat

import (
	"net/http"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// mixedSale has a server of this tree, a gate of each release, and a door that admits nobody.
type mixedSale struct {
	t                 *testing.T
	server            *fleet.Fleet
	released, current string // the URLs of the gates
}

func startMixedSale(t *testing.T) *mixedSale {
	needsLatest(t)
	t.Parallel()
	f := startFleet(t, fleet.Options{Nodes: 1, HTTP: true, Env: []string{adminToken, "PERSIST=all"}})
	f.Kill()
	start(t, f, *current)
	control(t, f, http.MethodPatch, "gig", `{"capacity": 0}`)
	rooms := startGatesOfBothReleases(t, f)
	return &mixedSale{t: t, server: f, released: rooms[0], current: rooms[1]}
}

func (s *mixedSale) join(room string) *gatetest.Browser {
	b := &gatetest.Browser{T: s.t, URL: room}
	await(s.t, "a place", func() bool { return b.Visit("/").Place().State == "waiting" })
	return b
}

// poll returns the first response of that gate that is no outage.
func (s *mixedSale) poll(b *gatetest.Browser, room string) (place gatetest.Place) {
	b.URL = room
	await(s.t, "the end of the outage", func() bool {
		place = b.Poll()
		return place.State != "outage"
	})
	return place
}

func (s *mixedSale) backUp() string {
	backup := filepath.Join(s.t.TempDir(), "backup")
	run(s.t, *current, "ticketingd", "backup", s.server.Members[0].DataDir(), backup)
	return backup
}

func (s *mixedSale) recoverFrom(backup string) {
	_, err := s.server.RecoverInto(s.t.Context(), backup, s.server.Members[0], "--first-token", "auto", "--grace", "0")
	must(s.t, err)
	start(s.t, s.server, *current)
}

func (s *mixedSale) startEmpty() {
	s.server.Kill()
	must(s.t, s.server.Members[0].Forget())
	start(s.t, s.server, *current)
	control(s.t, s.server, http.MethodPatch, "gig", `{"capacity": 0}`)
}

func (s *mixedSale) expectWaiting(want int) {
	s.t.Helper()
	if got := control(s.t, s.server, http.MethodGet, "gig", "").Waiting; got != want {
		s.t.Fatalf("%d are waiting, want %d", got, want)
	}
}

// Each state meets the tickets at this tree's gate first, and the release's gate must accept the result.
func TestGateGivesPlacesBackAfterWrongRecoveries(t *testing.T) {
	s := startMixedSale(t)
	buyers := []*gatetest.Browser{s.join(s.released)}
	older := s.backUp()
	buyers = append(buyers, s.join(s.current), s.join(s.released), s.join(s.current))
	latest := s.backUp()
	var ids []string
	for _, b := range buyers {
		ids = append(ids, s.poll(b, b.URL).ID)
	}
	expectAhead := func(ahead ...int) {
		t.Helper()
		for i, b := range slices.Backward(buyers) {
			for _, room := range []string{s.current, s.released} {
				place := s.poll(b, room)
				if place.ID != ids[i] || place.Ahead == nil || *place.Ahead != ahead[i] {
					t.Fatalf("at %s, buyer %d has %+v, want %s behind %d", room, i, place, ids[i], ahead[i])
				}
			}
		}
		s.expectWaiting(len(buyers))
	}

	s.startEmpty()
	expectAhead(3, 2, 1, 0)
	s.recoverFrom(older)
	expectAhead(0, 3, 2, 1)
	s.recoverFrom(latest)
	expectAhead(0, 1, 2, 3)

	control(t, s.server, http.MethodPost, "gig/resume", "")
	control(t, s.server, http.MethodPatch, "gig", `{"capacity": 4}`)
	for _, b := range buyers {
		awaitPlace(t, b, "admitted")
	}
}

func TestGateUndoesNoResetAfterARecovery(t *testing.T) {
	s := startMixedSale(t)
	b := s.join(s.released)
	backup := s.backUp()
	s.startEmpty()
	s.poll(b, s.current)
	s.recoverFrom(backup)
	control(t, s.server, http.MethodPost, "gig/reset", `{"open_at": "+1h", "shuffle": false}`)
	if place := s.poll(b, s.current); place.State != "lost" || place.Ended != "removed" {
		t.Fatalf("after the reset, the buyer has %+v", place)
	}
	s.expectWaiting(0)
}

// Two tabs send the same forgotten ticket before either has a response.
func TestGatesOfBothReleasesMeetTwoForgottenTabs(t *testing.T) {
	s := startMixedSale(t)
	ann, bob := s.join(s.current), s.join(s.current)
	annsTab, bobsTab := *ann, *bob
	s.startEmpty()

	first, second := s.poll(ann, s.released), s.poll(&annsTab, s.current)
	if first.ID != second.ID {
		t.Fatalf("the tabs have the places %+v and %+v", first, second)
	}
	s.expectWaiting(1)

	// The browser keeps only one of the cookies, and either must lead to the same place at both gates.
	s.poll(bob, s.current)
	s.poll(&bobsTab, s.released)
	for _, kept := range []*gatetest.Browser{bob, &bobsTab} {
		first, second = s.poll(kept, s.released), s.poll(kept, s.current)
		if first.ID != second.ID || second.State != "waiting" || *second.Ahead == 0 {
			t.Fatalf("one cookie has the places %+v and %+v, want one behind the other buyer", first, second)
		}
	}
}
