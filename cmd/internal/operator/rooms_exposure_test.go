package operator

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate/calendar"
	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// eventDays is the number of days within which every room of an event goes on.
const eventDays = 7

// event is a presale with codes and its general sale. Both are meant to cover two paths.
type event struct {
	name                     string
	presaleEnd, generalStart int // in days from the check; the presale starts on day 1
	presalePaths, paths      string
	open                     string // a pattern of the gate
}

// randomEvent may postpone the general sale, with or without the end of its presale.
func randomEvent(random *rand.Rand, name string) event {
	both := fmt.Sprintf("/%s/ /en/%[1]s", name)
	e := event{name: name, presaleEnd: 2 + random.IntN(2), presalePaths: both, paths: both}
	e.generalStart = e.presaleEnd + random.IntN(2)*(1+random.IntN(4))
	if random.IntN(2) == 0 {
		e.presaleEnd = e.generalStart
	}
	switch random.IntN(10) {
	case 0:
		e.paths = strings.Fields(both)[random.IntN(2)]
	case 1:
		e.presalePaths, e.paths = strings.ToUpper(both), strings.ToUpper(both)
	case 2:
		e.presalePaths = strings.Fields(both)[random.IntN(2)]
	}
	harmless := []string{"GET /%s/static/", "POST /%s/webhook$", "OPTIONS /%s/", "/%s/[?]feed=1$", "/%s-news/"}
	harmful := []string{"/%s", "GET /%s/$", "POST /%s/", "/%s/.+", "GET|POST /en/%s/", "/[a-z]+/%s$"}
	patterns := [][]string{harmless, harmless, harmful}[random.IntN(3)]
	e.open = fmt.Sprintf(patterns[random.IntN(len(patterns))], name)
	return e
}

// letsStrangersPass reports whether a request without a ticket reaches a page of the event.
func (e event) letsStrangersPass(v *venue) bool {
	for _, page := range []string{"/%s/", "/%s/cart", "/en/%s", "/en/%s/cart"} {
		for _, method := range []string{http.MethodGet, http.MethodPost} {
			stranger := gatetest.Browser{T: v.t, URL: v.url}
			entry := stranger.Send(method, fmt.Sprintf(page, e.name)).Body
			if entry == "open" || entry == "off" {
				return true
			}
		}
	}
	return false
}

func TestTheCheckWarnsExactlyIfStrangersCanOrder(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	random, v := rand.New(rand.NewPCG(1, 0)), newVenue(t)
	now, text := v.server.Now(), "room,paths,from,until,codes\n"
	var events []event
	var doors []answer.Semaphore
	var patterns []string
	addRow := func(name, paths string, from, until int, codes string) {
		start := time.Duration(from) * day
		text += strings.Join([]string{name, paths, timeAfter(now, start), timeAfter(now, time.Duration(until)*day), codes}, ",") + "\n"
		doors = append(doors, v.prepareDoor(listedSale{name: name, opening: start + time.Hour, capacity: 100, rate: "5/s"}))
	}
	count := calendar.MaxRooms / 2
	if testing.Short() {
		count = 10
	}
	for i := range count {
		e := randomEvent(random, fmt.Sprintf("event%02d", i))
		events, patterns = append(events, e), append(patterns, e.open)
		addRow(e.name+"-presale", e.presalePaths, 1, e.presaleEnd, "members.csv")
		addRow(e.name, e.paths, e.generalStart, 0, "")
	}
	noError(t, os.WriteFile(filepath.Join(filepath.Dir(v.path), "members.csv"), []byte("7K3M-9QXA-B2CD-4FGH\n"), 0o600))
	noError(t, os.WriteFile(v.path, []byte(text), 0o600))
	file, err := calendar.Read(v.path, now)
	noError(t, err)
	v.startGate("", patterns...)
	report := describeSeason(v.path, file, now)
	report.addDoors(file, doors, &target{}, now)
	report.askGates(t.Context(), []string{v.metrics}, time.Now().Add(time.Minute))
	if report.countProblems() > 0 || report.Warning != "" {
		t.Fatalf("want only warnings about rooms: %+v", report)
	}

	exposed := map[string]bool{}
	for range eventDays {
		v.server.Advance(day)
		for _, e := range events {
			if exposed[e.name] || e.letsStrangersPass(v) {
				exposed[e.name] = true
			}
		}
	}
	for i, e := range events {
		warnings := report.Rooms[2*i].Warning + report.Rooms[2*i+1].Warning
		if exposed[e.name] != (warnings != "") {
			t.Errorf("%+v: open to strangers: %v; warnings: %q", e, exposed[e.name], warnings)
		}
	}
	if min(len(exposed), len(events)-len(exposed)) < count/5 {
		t.Errorf("%d of %d events are open to strangers; want enough of both kinds", len(exposed), len(events))
	}
}

func TestPresetsOpenNoUsualRoom(t *testing.T) {
	t.Parallel()
	for preset, paths := range map[string]string{"pretix": "/club/rock/ /rock /", "woocommerce": "/"} {
		v := newVenue(t)
		noError(t, os.WriteFile(v.path, []byte("room,paths\nrock,"+paths+"\n"), 0o600))
		v.startGate(preset)
		metrics, err := readGateMetrics(t.Context(), v.metrics)
		noError(t, err)
		report := seasonReport{Rooms: []roomReport{{Room: "rock"}}}
		report.addOpenPaths(v.metrics, metrics)
		if warning := report.Rooms[0].Warning; warning != "" {
			t.Errorf("%s: %s", preset, warning)
		}
	}
}

func TestOpenPathsOfAnEndedRoomDoNotCount(t *testing.T) {
	report := seasonReport{Rooms: []roomReport{{Room: "old", State: roomEnded}, {Room: "rock"}}}
	report.addOpenPaths("gate:9100", gateMetrics{`room_paths_open{room="old"}`: 1, `room_paths_open{room="rock"}`: 1})
	if got := verdictOf(&report.Rooms[0]) + " " + verdictOf(&report.Rooms[1]); got != "passes warns" {
		t.Errorf("got %s: %+v", got, report.Rooms)
	}
}

func TestOnlyAGapThatHasNotPassedCounts(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	for _, c := range []struct {
		codes string
		from  time.Duration
		want  string
	}{{"members.csv", day, "warns"}, {"members.csv", -day, "passes"}, {"", day, "passes"}} {
		text := fmt.Sprintf("room,paths,from,until,codes\nfirst,/,,%s,%s\nsecond,/,%s,,\n", timeAfter(now, -2*day), c.codes, timeAfter(now, c.from))
		file, err := calendar.Parse("rooms.csv", text, now)
		noError(t, err)
		if got := verdictOf(&describeSeason("rooms.csv", file, now).Rooms[1]); got != c.want {
			t.Errorf("with %+v, the check %s", c, got)
		}
	}
}
