package operator

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/gate/calendar"
	"github.com/ticketing-go/ticketing/internal/adminclient"
	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// listedSale is a row of a calendar and its door. Its times count from the check, and 0 is none.
type listedSale struct {
	name                 string
	from, until, opening time.Duration
	missing              bool
	capacity             int
	rate, message, shut  string
}

// randomSale makes each slip rarely enough that many sales have none.
func randomSale(random *rand.Rand, name string) listedSale {
	minutes := func(low, high int) time.Duration { return time.Duration(low+random.IntN(high-low+1)) * time.Minute }
	slips := func() bool { return random.IntN(8) == 0 }
	s := listedSale{name: name, from: minutes(-4, 6), opening: minutes(-2, 8), missing: slips(), capacity: 100, rate: "5/s"}
	if random.IntN(2) == 0 {
		s.until = s.from + minutes(1, 6)
	}
	if slips() {
		s.capacity = 0
	}
	if slips() {
		s.rate = ""
	}
	if slips() {
		s.message = "Sold out"
	}
	if random.IntN(4) == 0 {
		s.shut = []string{"pause", "close"}[random.IntN(2)]
	}
	return s
}

func timeAfter(now time.Time, d time.Duration) string {
	if d == 0 {
		return ""
	}
	return now.Add(d).Format(time.RFC3339Nano)
}

func saveCalendar(t *testing.T, path string, now time.Time, sales ...listedSale) *calendar.Calendar {
	text := "room,paths,from,until\n"
	for _, s := range sales {
		text += fmt.Sprintf("%s,/%[1]s/,%s,%s\n", s.name, timeAfter(now, s.from), timeAfter(now, s.until))
	}
	noError(t, os.WriteFile(path, []byte(text), 0o600))
	file, err := calendar.Read(path, now)
	noError(t, err)
	return file
}

// venue is a gate and its server, on a frozen clock.
type venue struct {
	t            *testing.T
	server       *clienttest.Server
	path         string // of the calendar
	url, metrics string
}

func newVenue(t *testing.T) *venue {
	v := &venue{t: t, server: clienttest.NewServer(t), path: filepath.Join(t.TempDir(), "rooms.csv")}
	v.server.Freeze()
	return v
}

func (v *venue) startGate(preset string, open ...string) {
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprint(w, r.Header.Get("Ticketing-Entry"))
	}))
	v.t.Cleanup(shop.Close)
	g, err := gate.New(gate.Config{
		Shop: shop.URL, Rooms: v.path, Preset: preset, Open: open, Secrets: []string{"a-secret-for-tests-only"},
		Now: v.server.Now, Log: slog.New(slog.DiscardHandler),
	}, v.server.Reservations())
	noError(v.t, err)
	listeners, err := g.Listen("127.0.0.1:0", "127.0.0.1:0")
	noError(v.t, err)
	v.url, v.metrics = "http://"+listeners.Room.Addr().String(), listeners.Monitoring.Addr().String()

	ctx, stop := context.WithCancel(context.Background())
	served := make(chan error)
	go func() { served <- g.Serve(ctx, listeners) }() // until the test's cleanup
	v.t.Cleanup(func() {
		stop()
		noError(v.t, <-served)
	})
}

func (v *venue) prepareDoor(s listedSale) answer.Semaphore {
	ctx, admin := v.t.Context(), v.server.Admin()
	controls := reservation.Controls{Capacity: &s.capacity, Rate: s.rate, Message: &s.message}
	if s.opening != 0 {
		controls.OpenAt = v.server.Now().Add(s.opening)
	}
	err := admin.SetSemaphore(ctx, s.name, controls)
	switch s.shut {
	case "pause":
		err = errors.Join(err, admin.PauseSemaphore(ctx, s.name))
	case "close":
		err = errors.Join(err, admin.CloseSemaphore(ctx, s.name, ""))
	}
	door, readErr := admin.Semaphore(ctx, s.name)
	noError(v.t, errors.Join(err, readErr))
	return answer.Semaphore{
		Name: s.name, State: string(door.State), Capacity: door.Capacity, Rate: door.Rate, OpenAt: door.OpenAt, Message: door.Message,
	}
}

// meet returns the state of the buyer's page, or how the buyer has reached the shop.
func meet(buyer *gatetest.Browser, room string) string {
	response := buyer.Visit("/" + room + "/")
	if response.FromGate() {
		return response.Place().State
	}
	entry, _, _ := strings.Cut(response.Body, ";")
	return entry
}

// play sends a buyer to each sale just before its opening and again at it, or now if none lies ahead.
// It returns what each has met, such as "countdown admitted".
func (v *venue) play(sales []listedSale) map[string]string {
	met := map[string]string{}
	var elapsed time.Duration
	advanceTo := func(d time.Duration) {
		v.server.Advance(d - elapsed)
		elapsed = d
	}
	for opening := time.Duration(0); opening <= 8*time.Minute; opening += time.Minute {
		buyers := map[string]*gatetest.Browser{}
		advanceTo(max(opening-time.Second, 0))
		for _, s := range sales {
			if max(s.opening, 0) == opening {
				buyers[s.name] = &gatetest.Browser{T: v.t, URL: v.url}
				met[s.name] = meet(buyers[s.name], s.name)
			}
		}
		advanceTo(opening)
		for name, buyer := range buyers {
			met[name] += " " + meet(buyer, name)
		}
	}
	return met
}

func TestTheCheckAgreesWithWhatBuyersMeet(t *testing.T) {
	t.Parallel()
	verdicts := map[string]int{}
	for seed := range uint64(5) {
		random, v := rand.New(rand.NewPCG(seed, 0)), newVenue(t)
		var sales []listedSale
		var doors []answer.Semaphore
		for i := range 60 {
			s := randomSale(random, fmt.Sprint("sale-", i))
			sales = append(sales, s)
			if !s.missing {
				doors = append(doors, v.prepareDoor(s))
			}
		}
		now := v.server.Now().Truncate(time.Microsecond) // as the server stores an opening
		file := saveCalendar(t, v.path, now, sales...)
		v.startGate("")
		report := describeSeason(v.path, file, now)
		report.addDoors(file, doors, &target{}, now)

		met := v.play(sales)
		for i, s := range sales {
			verdict := verdictOf(&report.Rooms[i])
			verdicts[verdict]++
			if allowed := allowedVerdicts(s, met[s.name]); !slices.Contains(allowed, verdict) {
				t.Errorf("seed %d: %+v: a buyer meets %q, but the check %s: %+v", seed, s, met[s.name], verdict, report.Rooms[i].findings)
			}
		}
	}
	if min(verdicts["passes"], verdicts["warns"], verdicts["fails"]) < 20 {
		t.Errorf("too few of some verdict: %v", verdicts)
	}
}

func verdictOf(r *roomReport) string {
	switch {
	case len(r.Problems) > 0:
		return "fails"
	case r.Warning != "":
		return "warns"
	}
	return "passes"
}

func allowedVerdicts(s listedSale, met string) []string {
	enters := strings.HasSuffix(met, " admitted")
	isAhead := s.opening > 0 && !s.missing
	isOver := s.until < 0 && (s.missing || s.opening == 0 || s.opening < s.until)
	switch {
	case isOver && !s.missing && s.shut != "close": // no buyer came
		return []string{"warns"}
	case isOver:
		return []string{"passes"}
	case isAhead && (!enters || strings.HasPrefix(met, "admitted")):
		return []string{"fails"}
	case isAhead && (s.rate == "" || s.message != ""):
		return []string{"warns"}
	case isAhead:
		return []string{"passes"}
	case !enters:
		return []string{"fails", "warns"}
	case s.opening == 0 || s.rate == "" || (s.from != 0 && s.opening < s.from):
		return []string{"warns"}
	}
	return []string{"passes"}
}

func TestCuresWorkAndOpenNothingEarly(t *testing.T) {
	t.Parallel()
	env, _ := startDaemon(t)
	random, now, path := rand.New(rand.NewPCG(1, 0)), time.Now(), filepath.Join(t.TempDir(), "rooms.csv")
	var sales []listedSale
	for i := range 80 {
		s := randomSale(random, fmt.Sprint("sale-", i))
		s.from, s.until, s.opening = 60*s.from, 0, 60*s.opening // real time passes here
		sales = append(sales, s)
		if s.missing {
			continue
		}
		set := []string{"semaphore", "set", s.name, fmt.Sprint("--capacity=", s.capacity), "--message=" + s.message}
		if s.opening != 0 {
			set = append(set, "--open-at", timeAfter(now, s.opening), fmt.Sprint("--shuffle=", s.opening > 0 && i%3 == 0))
		}
		if i%2 == 0 {
			set = append(set, "--rate=5/s")
		}
		if code, _, errs := env.ask("", set...); code != exitGood {
			t.Fatal(errs)
		}
		if s.shut != "" {
			env.must(t, "", "semaphore "+s.shut+" "+s.name, exitGood)
		}
	}
	file := saveCalendar(t, path, now, sales...)
	check := func(hasTesters bool) *seasonReport {
		doors, err := env.world("").readSemaphores(t.Context(), &target{})
		noError(t, err)
		for i := range doors { // testers, who are left in the first check
			if hasTesters && i%4 == 0 {
				doors[i].Held = 1
			}
		}
		report := describeSeason(path, file, time.Now())
		report.addDoors(file, doors, &target{}, time.Now())
		return report
	}

	for _, room := range check(true).Rooms {
		pasteCure(t, env, &room)
	}
	for _, room := range check(false).Rooms {
		command := commandOf(t, &room)
		if len(room.Problems) > 0 || (command != "" && !strings.HasSuffix(command, " --message=")) {
			t.Errorf("%s is not cured: %+v", room.Room, room.findings)
		}
	}
}

// commandOf returns the room's only command, or "".
func commandOf(t *testing.T, room *roomReport) string {
	parts := strings.Split(strings.Join(append(room.Problems, room.Warning), "\n"), "\n    ")
	if len(parts) > 2 {
		t.Errorf("%s has several commands: %+v", room.Room, room.findings)
	}
	if len(parts) == 1 {
		return ""
	}
	command, _, _ := strings.Cut(parts[1], "\n")
	return command
}

// pasteCure runs a room's command as printed, and then with the announced opening. No step may
// admit anybody sooner, or replace what the operator has set.
func pasteCure(t *testing.T, env console, room *roomReport) {
	read := func() answer.Semaphore {
		doors, err := env.world("").readSemaphores(t.Context(), &target{})
		noError(t, err)
		return *cmp.Or(findSemaphore(doors, room.Room), new(answer.Semaphore))
	}
	command, before := commandOf(t, room), read()
	if command == "" {
		return
	}
	opening := before.OpenAt
	if strings.Contains(command, adminclient.OwnOpening) {
		first, _, _ := strings.Cut(command, " && ")
		words := strings.Fields(strings.Replace(first, adminclient.OwnOpening, "", 1))
		code, _, errs := env.ask("", append(words[1:], "--open-at", "YYYY-MM-DD HH:MM ZONE")...)
		if code == exitGood || !reflect.DeepEqual(read(), before) {
			t.Errorf("%s has run unedited: %s", command, errs)
		}
		opening = time.Now().Add(24 * time.Hour).Truncate(time.Second)
		command = strings.Replace(command, adminclient.OwnOpening, "--open-at "+opening.Format(time.RFC3339), 1)
	}
	for step := range strings.SplitSeq(command, " && ") {
		env.must(t, room.Room+"\n", strings.TrimPrefix(step, "ticketing "), exitGood)
		door := read()
		isEarly := !door.OpenAt.Equal(opening) || (door.State == "open" && before.State != "open")
		lostLimits := (before.Capacity > 0 && door.Capacity != before.Capacity) || (before.Rate != "" && door.Rate != before.Rate)
		removesMessage := strings.Contains(command, "semaphore reset ") || command == "ticketing semaphore set "+room.Room+" --message="
		lostMessage := door.Message != before.Message && !removesMessage
		if isEarly || lostLimits || lostMessage || door.Shuffle != before.Shuffle {
			t.Errorf("%s has changed %+v to %+v", step, before, door)
		}
	}
}

// checkDoor returns the findings about one sale, whose door may have served buyers.
func checkDoor(t *testing.T, now time.Time, sale listedSale, door answer.Semaphore) *roomReport {
	path := filepath.Join(t.TempDir(), "rooms.csv")
	sale.name, door.Name, door.Capacity, door.Rate = "rock", "rock", 100, "5/s"
	file := saveCalendar(t, path, now, sale)
	report := describeSeason(path, file, now)
	report.addDoors(file, []answer.Semaphore{door}, &target{}, now)
	return &report.Rooms[0]
}

func TestARowOfLastYear(t *testing.T) {
	const year = 365 * 24 * time.Hour
	now, sale := time.Now(), listedSale{from: -year, until: -year + 2*time.Hour}
	opening := now.Add(-year + time.Hour)
	for name, c := range map[string]struct {
		door answer.Semaphore
		want string
	}{
		"no opening":      {answer.Semaphore{State: "open"}, "warns"},
		"the same slip":   {answer.Semaphore{State: "open", OpenAt: opening}, "warns"},
		"a past sale":     {answer.Semaphore{State: "open", OpenAt: opening, Granted: 1}, "passes"},
		"a canceled sale": {answer.Semaphore{State: "closed", OpenAt: opening}, "passes"},
	} {
		if got := verdictOf(checkDoor(t, now, sale, c.door)); got != c.want {
			t.Errorf("with %s, the check %s", name, got)
		}
	}
}

func TestACanceledSaleNeedNotBeResumed(t *testing.T) {
	now := time.Now()
	room := checkDoor(t, now, listedSale{}, answer.Semaphore{State: "closed", OpenAt: now.Add(time.Hour)})
	if !strings.Contains(fmt.Sprint(room.Problems), "if the sale is canceled, put # before line 2") {
		t.Errorf("got %+v", room.findings)
	}
}

func TestADrawNeedsTimeToJoin(t *testing.T) {
	now := time.Now()
	for _, c := range []struct {
		lead    time.Duration
		isDrawn bool
		want    string
	}{{0, true, "warns"}, {time.Second, true, "warns"}, {time.Minute, true, "passes"}, {0, false, "passes"}} {
		door := answer.Semaphore{State: "not_open", OpenAt: now.Add(time.Hour + c.lead), Shuffle: c.isDrawn}
		if got := verdictOf(checkDoor(t, now, listedSale{from: time.Hour}, door)); got != c.want {
			t.Errorf("with %+v, the check %s", c, got)
		}
	}
}

func TestRemovingTestersKeepsTheExactOpening(t *testing.T) {
	now := time.Now()
	opening := now.Truncate(time.Second).Add(time.Hour + 900*time.Millisecond)
	room := checkDoor(t, now, listedSale{}, answer.Semaphore{State: "not_open", OpenAt: opening, Held: 1})
	_, text, _ := strings.Cut(room.Warning, "reset rock --open-at ")
	if got, err := time.Parse(time.RFC3339, text); err != nil || !got.Equal(opening) {
		t.Errorf("want the opening %v in: %s", opening, room.Warning)
	}
}

func TestTheCheckAsksTheGate(t *testing.T) {
	t.Parallel()
	v := newVenue(t)
	save := func(row string) *seasonReport {
		noError(t, os.WriteFile(v.path, []byte("room,paths\n"+row+"\n"), 0o600))
		file, err := calendar.Read(v.path, v.server.Now())
		noError(t, err)
		return describeSeason(v.path, file, v.server.Now())
	}
	ask := func(report *seasonReport, patience time.Duration, gates ...string) string {
		report.findings = findings{}
		report.askGates(t.Context(), gates, time.Now().Add(patience))
		return fmt.Sprintf("problems %v, warning [%s]", report.Problems, report.Warning)
	}
	want := func(got, part string) {
		t.Helper()
		if !strings.Contains(got, part) {
			t.Errorf("got %s, want %q", got, part)
		}
	}
	first := save("rock,/")
	v.startGate("woocommerce")
	want(ask(first, 0), "problems [], warning [no gate was asked")
	want(ask(first, 0, strings.TrimPrefix(v.url, "http://")), "cannot be asked")

	want(ask(save("rock,/\n#"), time.Minute, v.metrics), "problems [], warning []")
	want(ask(first, 0, v.metrics), "follows another text")

	rejected := save("rock,/product/rock/")
	for end := time.Now().Add(realtime.Hang); !strings.Contains(ask(rejected, gatePoll, v.metrics), "has rejected its file"); {
		if len(rejected.Problems) == 0 || time.Now().After(end) {
			t.Fatalf("the gate has rejected the file, but the check finds %+v", rejected.findings)
		}
	}
}

func TestAGateThatDisagreesAboutARoom(t *testing.T) {
	report := seasonReport{Rooms: []roomReport{{Room: "rock", Door: "open", Codes: 2}}, checksum: 7}
	for _, c := range []struct {
		series string
		value  float64
		says   string
	}{
		{`server_up{room="rock"}`, 0, "cannot read the semaphore rock"},
		{`codes{room="rock"}`, 1, "has other codes for rock"},
		{`codes_stale{room="rock"}`, 1, "has rejected a list of codes for rock"},
	} {
		metrics := gateMetrics{"rooms_checksum": 7, `server_up{room="rock"}`: 1, `codes{room="rock"}`: 2}
		before := report.compareWith(metrics)
		metrics[c.series] = c.value
		if after := report.compareWith(metrics); before != "" || !strings.Contains(after, c.says) {
			t.Errorf("%s: got %q and then %q, want %q", c.series, before, after, c.says)
		}
	}
	if got := report.compareWith(gateMetrics{"server_up": 1}); !strings.Contains(got, "follows no calendar") {
		t.Errorf("without --rooms: %q", got)
	}
}

func TestAFileThatIsMountedByItself(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	noError(t, err)
	path := filepath.Join(dir, "my rooms.csv")
	noError(t, os.WriteFile(path, nil, 0o600))
	for mount, want := range map[string]string{
		"/srv " + dir: "passes",
		"/srv/rooms.csv " + dir + `/my\040rooms.csv`:          "warns",
		"/srv/rooms.csv//deleted " + dir + `/my\040rooms.csv`: "fails",
	} {
		var report roomReport
		report.checkMount("21 1 8:1 / / rw - ext4 /dev/sda1 rw\n36 21 8:1 "+mount+" rw - ext4 /dev/sda1 rw\n", path)
		if got := verdictOf(&report); got != want {
			t.Errorf("with %s, the check %s", mount, got)
		}
	}
}

func TestCommandsSendAnOffsetForANamedZone(t *testing.T) {
	bodies := make(chan string, 1) // of the command's one change
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			body, _ := io.ReadAll(r.Body) // a part would fail the comparison
			bodies <- string(body)
		}
		w.Header().Set("Content-Type", "application/json")
		fmt.Fprint(w, `{"name": "rock", "state": "not_open"}`)
	}))
	defer server.Close()
	year := fmt.Sprint(time.Now().Year() + 1)
	env := console{"ADMIN_BIND": server.Listener.Addr().String(), "TICKETING_ADMIN_TOKEN": "the-admin-token-of-it"}
	for _, command := range []string{"semaphore set rock", "semaphore reset rock --yes"} {
		if code, _, errs := env.ask("", append(strings.Fields(command), "--open-at", year+"-11-05 10:00 Asia/Seoul")...); code != exitGood {
			t.Fatal(errs)
		}
		if body := <-bodies; !strings.Contains(body, year+"-11-05T10:00:00+09:00") {
			t.Errorf("%s sends %s", command, body)
		}
		code, _, errs := env.ask("", append(strings.Fields(command), "--open-at", "2027-10-31 02:30 Europe/Berlin")...)
		if code != exitUsage || !strings.Contains(errs, "occurs twice") {
			t.Errorf("%s with a repeated hour: exit code %d, %s", command, code, errs)
		}
	}
}
