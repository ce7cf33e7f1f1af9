package gate

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
)

func twoPlaces(file string) func(*Config) {
	return func(c *Config) { c.PlacesPerAddress, c.PlacesFile = 2, file }
}

// joins returns how many of five newcomers from one address get a place.
func (g *testGate) joins() (joined int) {
	for range 5 {
		if g.ticketed().Poll().State != queue.StateFull {
			joined++
		}
	}
	return joined
}

func readText(t *testing.T, path string) string {
	content, err := os.ReadFile(path)
	must(t, err)
	return string(content)
}

func TestTheLimitPerAddressSurvivesARestart(t *testing.T) {
	s, file := newSite(t, 0), filepath.Join(t.TempDir(), "new", "places")
	crashed := s.gate(twoPlaces(file)) // it is never told to stop
	first, second := crashed.waiter(), crashed.waiter()
	s.pause()
	for range 2 * queue.IdleTimeout / time.Minute { // a long wait
		s.advance(time.Minute)
		first.Poll()
		second.Poll()
	}
	g := s.gate(twoPlaces(file))
	equal(t, "joins after a crash", g.joins(), 0)

	must(t, s.server.Admin().ResumeSemaphore(t.Context(), "door"))
	s.server.SetSemaphore("door", 1)
	equal(t, "the first", g.as(first).Poll().State, queue.StateAdmitted)
	g.stop()
	g = s.gate(twoPlaces(file))
	equal(t, "joins after an admission and a restart", g.joins(), 1)

	g.stop()
	s.advance(queue.IdleTimeout + time.Second)
	g = s.gate(twoPlaces(file))
	want(t, g.browser().Send("GET", healthRoute), 200)
	equal(t, "the file once the places are gone", readText(t, file), "")
}

func TestPollsRestoreTheLimitWithoutAFile(t *testing.T) {
	s := newSite(t, 0)
	before, after := s.gate(twoPlaces("")), s.gate(twoPlaces(""))
	for range 2 {
		equal(t, "a waiter", after.as(before.waiter()).Poll().State, queue.StateWaiting)
	}
	equal(t, "joins", after.joins(), 0)
}

func TestABadFileOfPlacesStopsNoSale(t *testing.T) {
	s, dir := newSite(t, 0), t.TempDir()
	s.gate().waiter()
	s.pause()
	damaged := filepath.Join(dir, "places")
	must(t, os.WriteFile(damaged, []byte("\x00\xff\n1 99999999999 127.0.0.1/32\n2 99999999999 127.0.0.1/32"), 0o600))
	equal(t, "joins beside one whole line", s.gate(twoPlaces(damaged)).joins(), 1)
	s.wantLog("damaged line", 1)
	equal(t, "joins without a directory", s.gate(twoPlaces(filepath.Join(damaged, "places"))).joins(), 2)
	s.wantLog("not a directory", 1)
}

func TestABuyerAtASharedAddressIsToldWhyAndWhen(t *testing.T) {
	s := newSite(t, 10)
	opening := s.server.Now().Add(10 * time.Minute)
	must(t, s.server.Admin().SetSemaphore(t.Context(), "door", reservation.Controls{OpenAt: opening, Shuffle: new(true)}))
	g := s.gate(twoPlaces(""))
	equal(t, "joins", g.joins(), 2)
	g.room.queue.Watch(t.Context())
	b := g.ticketed()
	want(t, b.Visit("/"), 429, `"heading">Too many people are waiting from your network`, "Switch to another network",
		opening.UTC().Format("2006-01-02 15:04 UTC"), `id="drawn" hidden`)
	want(t, b.Send("POST", "/order"), 429, `"state":"full"`, `"shared_address":true`, `"opens_in_seconds":600`, `"opens_at"`)
	want(t, b.Send("POST", pollRoute, "X-Forwarded-For: 203.0.113.1"), 200, `"drawn":true`)
}
