//go:build compat

package compat

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// startGatesOfBothReleases returns the URLs of a released gate and a new one, for the semaphore gig.
func startGatesOfBothReleases(t *testing.T, f *fleet.Fleet) (rooms []string) {
	shop := httptest.NewServer(gatetest.NewShop())
	t.Cleanup(shop.Close)
	for _, programs := range []string{*released, *current} {
		gate, err := launch.Gate(t.Context(), daemon.Options{
			Bin:  filepath.Join(programs, "ticketing"),
			Args: []string{"--shop", shop.URL, "--ticketing", f.Members[0].HTTP, "--semaphore", "gig", "--done", gatetest.Done},
			Env:  []string{"TICKETING_GATE_SECRET=a-secret-for-tests-only", "TICKETING_CLIENT_TOKEN=" + f.Token},
		})
		must(t, err)
		t.Cleanup(gate.Kill)
		rooms = append(rooms, "http://"+gate.Addr)
	}
	return rooms
}

// Each buyer's requests alternate between a released gate and a new one, in a room that does not have the default name.
func TestGatesOfBothReleasesShareARoom(t *testing.T) {
	needsLatest(t)
	t.Parallel()
	f := startFleet(t, fleet.Options{Nodes: 1, HTTP: true, Env: []string{adminToken, "PERSIST=all"}})
	control(t, f, http.MethodPatch, "gig", `{"capacity": 1}`)
	rooms := startGatesOfBothReleases(t, f)

	var buyers []*gatetest.Browser
	var ids []string
	for i, state := range []string{"admitted", "waiting", "waiting", "waiting"} {
		b := &gatetest.Browser{T: t, URL: rooms[i%2]}
		await(t, "a place", func() bool { return b.Visit("/").Place().State != "outage" })
		buyers = append(buyers, b)
		ids = append(ids, awaitPlace(t, b, state).ID)
	}
	for turn, inside := range buyers {
		inside.URL = rooms[(turn+1)%2]
		awaitPlace(t, inside, "admitted")
		for _, room := range rooms {
			for i, b := range buyers[turn:] {
				b.URL = room
				if passed := b.Visit("/").Status == http.StatusOK; passed != (b == inside) {
					t.Fatalf("in turn %d, buyer %d passes at %s: %t", turn, turn+i, room, passed)
				}
				if place := b.Poll(); place.ID != ids[turn+i] || place.Ended != "" {
					t.Fatalf("at %s, the place %s has become %+v", room, ids[turn+i], place)
				}
			}
		}
		inside.URL = rooms[turn%2]
		inside.Visit("/thanks?order=1")
	}
}
