//go:build compat

package compat

import (
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// startGate runs a gate with its own server, and returns the address of its room.
func startGate(t *testing.T, programs string, flags ...string) (gate *daemon.Process, room string) {
	t.Helper()
	args := append([]string{"--ticketingd", filepath.Join(programs, "ticketingd")}, flags...)
	gate, err := launch.Gate(t.Context(), daemon.Options{Bin: filepath.Join(programs, "ticketing"), Args: args})
	must(t, err)
	t.Cleanup(gate.Kill)
	return gate, "http://" + gate.Addr
}

func awaitPlace(t *testing.T, b *gatetest.Browser, state string) (place gatetest.Place) {
	t.Helper()
	await(t, "a buyer who is "+state, func() bool {
		place = b.Poll()
		return place.State == state
	})
	return place
}

// Up to 1.3.0, the gate and its server read these names differently, and so used two directories.
func TestGateFindsASplitDataDir(t *testing.T) {
	needsAtLeast(t, "1.2.0")
	shop := httptest.NewServer(gatetest.NewShop())
	defer shop.Close()
	for _, name := range []string{"~/gate", "sale #2"} {
		t.Chdir(t.TempDir())
		t.Setenv("HOME", t.TempDir())
		flags := []string{"--shop", shop.URL, "--data-dir", name, "--capacity", "0"}
		gate, room := startGate(t, *released, flags...)
		b := &gatetest.Browser{T: t, URL: room}
		await(t, "a place", func() bool { return b.Visit("/").Place().State != "outage" })
		id := awaitPlace(t, b, "waiting").ID
		for _, programs := range turns(t) {
			must(t, gate.Stop())
			gate, b.URL = startGate(t, programs, flags...)
			if place := awaitPlace(t, b, "waiting"); place.ID != id || place.Ended != "" {
				t.Fatalf("%s: with the gate in %s, the place %s has become %+v", name, programs, id, place)
			}
		}
		must(t, gate.Stop())
	}
}

// In each turn on the same directory, one buyer joins, and one who joined in the turn before is admitted.
func TestGateKeepsItsQueueAndCookies(t *testing.T) {
	needsAtLeast(t, "1.2.0")
	t.Parallel()
	shop := httptest.NewServer(gatetest.NewShop())
	defer shop.Close()
	flags := []string{"--shop", shop.URL, "--data-dir", t.TempDir(), "--capacity", "1", "--done", gatetest.Done}
	gate, room := startGate(t, *released, flags...)
	var buyers []*gatetest.Browser // the first is inside
	ids := map[*gatetest.Browser]string{}
	join := func(state string) {
		b := &gatetest.Browser{T: t, URL: room}
		await(t, "a place", func() bool { return b.Visit("/").Place().State != "outage" })
		ids[b] = awaitPlace(t, b, state).ID
		buyers = append(buyers, b)
	}
	join("admitted")
	join("waiting")

	for _, programs := range turns(t) {
		must(t, gate.Stop())
		gate, room = startGate(t, programs, flags...)
		for _, b := range buyers {
			b.URL = room
		}
		inside, next := buyers[0], buyers[1]
		if r := inside.Send(http.MethodPost, "/order"); !strings.Contains(r.Header.Get("Location"), "/thanks") {
			t.Fatalf("with the gate in %s, the order of the admitted buyer got %d %v", programs, r.Status, r.Header)
		}
		if place := awaitPlace(t, next, "waiting"); place.ID != ids[next] || place.Ended != "" {
			t.Fatalf("with the gate in %s, the place %s has become %+v", programs, ids[next], place)
		}
		join("waiting")
		inside.Visit("/thanks?order=1")
		awaitPlace(t, next, "admitted")
		buyers = buyers[1:]
	}
	must(t, gate.Stop())
}
