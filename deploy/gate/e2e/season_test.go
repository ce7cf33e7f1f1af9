package e2e

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/gate/calendar"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

const seasonCode = "7K3M-9QXA-B2CD-4FGH"

// seasonOfTheManual saves the calendar of SEASON.md with its list of codes.
func seasonOfTheManual(t *testing.T) (path string, rooms []calendar.Room) {
	page, err := markdown.Read("../../../docs/SEASON.md")
	check(t, err)
	dir := t.TempDir()
	for _, block := range page.Blocks {
		if block.Language == "csv" {
			write(t, dir, "rooms.csv", block.Code)
		}
	}
	write(t, dir, "members.csv", seasonCode+"\n")
	path = filepath.Join(dir, "rooms.csv")
	file, err := calendar.Read(path, time.Time{})
	check(t, err)
	return path, file.Rooms
}

// TestTheSeasonOfTheManualSells orders every event that has begun, through the check of ORDERS.md,
// after each time at which a room goes on or off.
func TestTheSeasonOfTheManualSells(t *testing.T) {
	t.Parallel()
	orders := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: frameworks["django"].start(t)})
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			r.URL.Path = "/order"
			orders.ServeHTTP(w, r)
		}
	}))
	defer shop.Close()

	path, rooms := seasonOfTheManual(t)
	server := clienttest.NewServer(t)
	var switches []time.Time
	for _, room := range rooms {
		server.SetSemaphore(room.Name, 100)
		switches = append(switches, room.From, room.Until)
	}
	switches = slices.DeleteFunc(switches, time.Time.IsZero)
	slices.SortFunc(switches, time.Time.Compare)
	var now atomic.Pointer[time.Time]
	now.Store(&switches[0])
	g, err := gate.New(gate.Config{
		Shop: shop.URL, Rooms: path, Secrets: []string{"cookie-secret-of-the-test"},
		Now: func() time.Time { return *now.Load() }, Log: slog.New(slog.DiscardHandler),
	}, server.Reservations())
	check(t, err)
	front := httptest.NewServer(g)
	defer front.Close()

	for _, moment := range slices.CompactFunc(switches, time.Time.Equal) {
		now.Store(&moment)
		for _, room := range rooms {
			if room.From.After(moment) {
				continue
			}
			for _, event := range room.Paths {
				if got := buy(t, front.URL, event); !strings.HasPrefix(got.Header.Get("Location"), "/pay/") {
					t.Errorf("at %v, an order at %s gets %d: %s", moment, event, got.Status, got.Body)
				}
			}
		}
	}
}

func buy(t *testing.T, site, event string) gatetest.Response {
	buyer := gatetest.Browser{T: t, URL: site}
	if page := buyer.Visit(event); page.FromGate() && page.Place().State == "code" {
		buyer.SendCode(seasonCode)
		buyer.Visit(event)
	}
	return buyer.Send(http.MethodPost, event+"order")
}
