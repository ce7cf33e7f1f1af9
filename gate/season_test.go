package gate

import (
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const (
	rockRow = "rock,/club/rock/,,,Rock night,"
	jazzRow = "jazz,/club/jazz/ /en/jazz/,,,Jazz night,"
)

// venue is a site with a calendar. The room rock admits nobody, and jazz everybody.
type venue struct {
	*site
	calendar listFile
	began    time.Time
}

func newVenue(t *testing.T, rows ...string) *venue {
	v := &venue{site: newSite(t, 0), calendar: newListFile(t)}
	v.began = v.server.Now()
	v.tellingShop()
	v.server.SetSemaphore("rock", 0)
	v.server.SetSemaphore("jazz", 10)
	v.save(rows...)
	return v
}

// save writes the calendar. A time such as +2h counts from the beginning of the test.
func (v *venue) save(rows ...string) {
	text := strings.Join(append([]string{"room,paths,from,until,title,codes"}, rows...), "\n")
	v.calendar.replace(regexp.MustCompile(`[+-]\d+[hms]\b`).ReplaceAllStringFunc(text, func(delay string) string {
		d, _ := time.ParseDuration(delay)
		return v.began.Add(d).Format(time.RFC3339Nano)
	}), "")
}

func (v *venue) flags(c *Config) { c.Rooms, c.timeouts.reload = v.calendar.path, 5*time.Millisecond }

func (v *venue) gate(changes ...func(*Config)) *testGate {
	return v.site.gate(append([]func(*Config){v.flags}, changes...)...)
}

// edit saves the calendar, and waits until g has loaded it.
func (v *venue) edit(g *testGate, rows ...string) {
	former := g.season.plan.Load()
	v.save(rows...)
	eventually(v.t, "the calendar is loaded", func() bool { return g.season.plan.Load() != former })
}

func (v *venue) awaitLog(text string) {
	eventually(v.t, "the log has "+text, func() bool { return strings.Contains(v.log.String(), text) })
}

func (g *testGate) visitor(uri string, status int, parts ...string) *gatetest.Browser {
	g.site.t.Helper()
	b := g.browser()
	want(g.site.t, b.Visit(uri), status, parts...)
	return b
}

func pollRoom(b *gatetest.Browser, room string) gatetest.Place {
	b.T.Helper()
	return b.Send("POST", pollRoute, roomHeader+": "+room).Place()
}

func wantPollsOf(t *testing.T, page gatetest.Response, room string) {
	t.Helper()
	equal(t, "the page polls "+room, strings.Contains(page.Body, fmt.Sprintf(`"headers": {%q: %q}`, roomHeader, room)), true)
}

// entryOf returns how a POST has entered the shop, or else its status.
func entryOf(b *gatetest.Browser, uri string, headers ...string) string {
	b.T.Helper()
	r := b.Send("POST", uri, headers...)
	if r.FromGate() {
		return fmt.Sprint(r.Status)
	}
	entry, _, _ := strings.Cut(r.Header.Get("Told"), ";")
	return entry
}

func TestAPassOpensOnlyItsOwnRoom(t *testing.T) {
	v := newVenue(t, rockRow, jazzRow)
	g := v.gate()
	ann := g.visitor("/club/jazz/", 200)
	_, ticket, _ := strings.Cut(ann.Cookie, "=")
	for uri, entry := range map[string]string{
		"/club/jazz/cart": "admitted", "/EN/jazz": "admitted", "/club/jazz//cart": "admitted",
		"/checkout": "open", "/club/rock-2/": "open", "/static//a.css": "open",
		"/club/rock/cart": "429", "/CLUB/%72ock": "429", "/club/rock;jsessionid=1": "429",
		"/club/jazz/../rock/cart": "400", "/static/../club/rock/": "400", "//club/rock/": "400",
	} {
		equal(t, uri, entryOf(g.as(ann), uri), entry)
	}
	equal(t, "with the name of her room", entryOf(g.as(ann), "/club/rock/", roomHeader+": jazz"), "429")
	equal(t, "with her ticket", entryOf(g.browser(), "/club/rock/", ticketHeader+": "+ticket), "429")
	equal(t, "with a header that reroutes", entryOf(ann, "/club/jazz/", "X-Original-URL: /club/rock/"), "400")
	equal(t, "with a proxy's own header", entryOf(ann, "/club/jazz/", "X-Original-URL: /club/jazz/"), "admitted")
	v.wantLog("the path may belong to more than one room", 3)
}

func TestARoomOfTheWholeSiteMakesOddRequestsWait(t *testing.T) {
	g := newVenue(t, "rock,/,,,,").gate()
	equal(t, "an odd path", entryOf(g.browser(), "/static/../a"), "429")
	equal(t, "a header", entryOf(g.browser(), "/a", "Script-Name: /a"), "429")
	equal(t, "the open list", entryOf(g.browser(), "/webhook"), "open")
}

func TestForwardAuthFindsTheSameRooms(t *testing.T) {
	v := newVenue(t, rockRow, jazzRow)
	ann := v.gate().visitor("/club/jazz/", 200)
	g := v.gate(func(c *Config) { c.Shop = "" })
	ask := func(route, uri string, headers ...string) gatetest.Response {
		return g.as(ann).Send("GET", route, append(headers, "X-Forwarded-Method: POST", "X-Forwarded-Uri: "+uri)...)
	}
	want(t, ask(checkRoute, "/club/jazz/cart"), 200, entryHeader+": admitted")
	want(t, ask(checkRoute, "/checkout"), 200, entryHeader+": open")
	want(t, ask(checkRoute, "/club/rock/cart"), 429)
	want(t, ask(checkRoute, "/club/jazz/../rock/"), 400)
	want(t, ask(checkRoute, "/club/jazz/", "Upgrade: h2c"), 400)
	want(t, ask(checkRoute, "/.gate/poll"), 400, "without a check")
	want(t, ask(checkRoute+"?nginx", "/club//rock/"), 401)
	want(t, ask(refuseRoute, "/club//rock/"), 400, "more than one room")
	want(t, ask(refuseRoute, "/checkout"), 429, "try again")
}

func TestABuyerWaitsInSeveralRooms(t *testing.T) {
	v := newVenue(t, rockRow, jazzRow, "folk,/folk/,+1h,,,")
	g := v.gate()
	bob := g.visitor("/club/rock/", 429, "Rock night")
	ann := g.visitor("/club/rock/", 429, `"ahead":1`)
	wantPollsOf(t, ann.Visit("/club/rock/"), "rock")
	want(t, ann.Visit("/club/jazz/"), 200)
	equal(t, "her cookies", len(regexp.MustCompile(`ticketing_gate_[0-9a-f]{8}=`).FindAllString(ann.Cookie, -1)), 2)

	for room, state := range map[string]string{"rock": "waiting", "jazz": "admitted", "folk": "admitted"} {
		equal(t, "her poll of "+room, pollRoom(ann, room).State, state)
	}
	want(t, ann.Send("POST", pollRoute), 400, roomHeader)
	want(t, g.browser().Send("POST", pollRoute), 400, roomHeader)
	want(t, bob.Send("POST", pollRoute), 200, `"ahead":0`)
	_, ticket, _ := strings.Cut(bob.Cookie, "=")
	want(t, g.browser().Send("POST", pollRoute, ticketHeader+": "+ticket), 200, `"ahead":0`)
	want(t, ann.Visit("/.gate/wait?to=/club/rock/seats"), 429, `"ahead":1`)
	want(t, ann.Send("GET", "/.gate/wait?to=/folk/"), 302, "Location: /folk/")
	want(t, ann.Send("GET", healthRoute), 200)
}

func TestRoutesWithoutARoomTakeTheOnlyOne(t *testing.T) {
	g := newVenue(t, rockRow).gate()
	ann := g.visitor("/club/rock/", 429)
	equal(t, "a poll", ann.Poll().State, "waiting")
	want(t, ann.Send("GET", textsRoute), 200, "Rock night")
	want(t, ann.Send("GET", peekRoute+"?method=POST&to=/about"), 200, `{"open":true,"admitted":false,"cookie":true}`)
	want(t, ann.Send("GET", peekRoute+"?method=POST&to=/club/rock/"), 200, `"open":false`)
}

func TestARefusedFormLeadsToTheRoomThatRefusedIt(t *testing.T) {
	g := newVenue(t, rockRow, jazzRow).gate()
	for page, to := range map[string]string{
		"/club/rock/seats": "%2Fclub%2Frock%2Fseats", "/club/": "%2Fclub%2Frock%2F", "/club/jazz/": "%2Fclub%2Frock%2F",
	} {
		form := []string{"Referer: " + g.url + page, "Sec-Fetch-Site: same-origin"}
		want(t, g.browser().Send("POST", "/club/rock/cart", append(form, navigate)...), 303, "/.gate/unsent?to="+to+"\r\n")
		want(t, g.browser().Navigate("POST", "/club/rock/cart", form...), 429, "Rock night", `id="unsent"`)
	}
	want(t, g.browser().Send("POST", "/club/rock/cart"), 429, `"/.gate/wait?to=%2Fclub%2Frock%2F"`)
}

// The background never looks at the clock here, so only the requests can switch the rooms.
func TestRoomsFollowTheClockWithoutAGap(t *testing.T) {
	v := newVenue(t, "jazz,/pop/,+1m,+2m,Presale,", "rock,/pop/,+2m,+3m,General,")
	g := v.gate(func(c *Config) { c.timeouts.reload = time.Hour })
	ann := g.browser()
	v.advance(time.Minute - time.Nanosecond)
	equal(t, "before from", entryOf(ann, "/pop/../pop/"), "off")
	v.advance(time.Nanosecond)
	want(t, ann.Visit("/pop/"), 200)
	v.advance(time.Minute - time.Nanosecond)
	equal(t, "before the handover", entryOf(ann, "/pop/"), "admitted")
	v.advance(time.Nanosecond)
	equal(t, "at the handover", entryOf(ann, "/pop/"), "429")
	equal(t, "the presale's page", pollRoom(ann, "jazz").State, "admitted")
	want(t, ann.Visit("/pop/"), 429, "General")
	v.advance(time.Minute)
	equal(t, "the general sale's page", pollRoom(ann, "rock").State, "admitted")
	equal(t, "at until", entryOf(ann, "/pop/"), "off")
}

func TestAVisitEndsInItsOwnRoom(t *testing.T) {
	g := newVenue(t, rockRow, jazzRow).gate(func(c *Config) { c.Done = ".*/thanks" })
	ann, bob := g.visitor("/club/jazz/", 200), g.visitor("/club/jazz/", 200)
	g.awaitMetric(`inside{room="jazz"} 2`)
	want(t, ann.Visit("/club/jazz/thanks"), 200)
	visit := strings.TrimPrefix(told(bob, "/club/jazz/"), entryAdmitted)
	equal(t, "a webhook", told(g.browser(), "/hook?paid="+visit), "open")
	g.awaitMetric(`inside{room="jazz"} 0`)
}

func TestCodesBelongToOneRoom(t *testing.T) {
	v := newVenue(t, rockRow, jazzRow+newListFile(t, annsCode).path)
	g := v.gate(newListFile(t, staffCode).asStaff)
	enter := func(code, page string) *gatetest.Browser {
		body := "code=" + code
		r := g.dial(fmt.Sprintf("POST /.gate/code?to=%s HTTP/1.1\nHost: a\nContent-Length: %d\n\n%s", page, len(body), body)).response()
		cookie, _, _ := strings.Cut(r.Header.Get("Set-Cookie"), ";")
		return g.as(&gatetest.Browser{T: t, Cookie: cookie})
	}
	g.visitor("/club/jazz/", 429, needsCode)
	wantPollsOf(t, g.browser().Visit("/club/jazz/"), "jazz")
	equal(t, "a member", entryOf(enter(annsCode, "/club/jazz/"), "/club/jazz/"), "admitted")
	equal(t, "a member in another room", entryOf(enter(annsCode, "/club/rock/"), "/club/rock/"), "429")
	equal(t, "staff", entryOf(enter(staffCode, "/club/rock/"), "/club/rock/"), "staff")
	equal(t, "staff in another room", entryOf(enter(staffCode, "/club/jazz/"), "/club/rock/"), "429")
	g.awaitMetric(`codes{room="jazz"} 1`)
}

func TestAReloadKeepsPlacesAndVisits(t *testing.T) {
	v := newVenue(t, rockRow, jazzRow)
	g := v.gate(twoPlaces(""))
	waiter, buyer := g.visitor("/club/rock/", 429), g.browser()
	want(t, buyer.Send("GET", "/club/jazz/", navigate), 302)
	stubborn := g.as(buyer) // never takes the admitted ticket
	want(t, buyer.Visit("/club/jazz/"), 200)
	place := pollRoom(waiter, "rock").ID
	g.visitor("/club/rock/", 429, `"state":"waiting"`)

	v.edit(g, "jazz,/jazz/,,,,"+newListFile(t, annsCode).path, "rock,/club/rock/ /rock/,,,Encore,")
	g.visitor("/rock/", 429, "Encore", `"shared_address":true`)
	want(t, waiter.Visit("/rock/"), 429, place)
	equal(t, "a visit", entryOf(buyer, "/jazz/"), "admitted")
	equal(t, "an earlier ticket of that visit", entryOf(stubborn, "/jazz/"), "admitted")
	equal(t, "the former path", entryOf(g.browser(), "/club/jazz/"), "open")
	g.visitor("/jazz/", 429, needsCode)
}

func TestABrokenCalendarChangesNothing(t *testing.T) {
	v := newVenue(t, rockRow)
	g := v.gate()
	members := filepath.Join(filepath.Dir(v.calendar.path), "members.csv")
	v.save("folk,/folk/,,,,", jazzRow+"members.csv")
	g.awaitMetric("rooms_stale 1")
	v.wantLog("line 3: codes: ", 1)
	equal(t, "the former room", entryOf(g.browser(), "/club/rock/"), "429")
	equal(t, "a valid row", entryOf(g.browser(), "/folk/"), "open")

	listFile{t, members}.replace(annsCode)
	g.awaitMetric("rooms_stale 0")
	equal(t, "the former room", entryOf(g.browser(), "/club/rock/"), "open")
	g.visitor("/club/jazz/", 429, needsCode)
}

func TestCalendarsThatTheFlagsRuleOut(t *testing.T) {
	v := newVenue(t)
	together, inTurn := []string{rockRow, jazzRow}, []string{"rock,/,,+1h,,", "jazz,/,+1h,,,"}
	blind := `<script>fetch("/.gate/poll")</script>`
	for says, cfg := range map[string]Config{
		"line 2: WooCommerce":       {Preset: "woocommerce"},
		"line 3: with --storefront": {Storefronts: []string{"https://a.example"}},
		"must send .Room":           {Template: blind},
	} {
		cfg.Rooms, cfg.Secrets, cfg.Now, cfg.Log = v.calendar.path, []string{secret}, v.server.Now, slog.New(slog.DiscardHandler)
		v.save(together...)
		_, err := New(cfg, nil)
		equal(t, fmt.Sprint(err, " says ", says), strings.Contains(fmt.Sprint(err), says), true)
		v.save(inTurn...)
		_, err = New(cfg, nil)
		must(t, err)
	}
	v.save(together...)
	g := v.gate(func(c *Config) { c.Template = blind + roomHeader + " {{.Room}}" })
	equal(t, "the template has the room", strings.HasSuffix(g.browser().Visit("/club/rock/").Body, " rock"), true)
}

func TestOffAndObserveIgnoreTheCalendar(t *testing.T) {
	v := newVenue(t, "broken")
	for _, mode := range []Mode{Off, Observe} {
		equal(t, "entry", entryOf(v.gate(func(c *Config) { c.Mode = mode }).browser(), "/club/rock/"), "off")
	}
}

func TestProblemsShowLongBeforeARoomGoesOn(t *testing.T) {
	v := newVenue(t, "rock,/rock/,+100h,+101h,,", "folk,/folk/,+100h,,,", "typo,/typo/,,,,")
	must(t, v.server.Admin().SetSemaphore(t.Context(), "rock", reservation.Controls{OpenAt: v.began.Add(102 * time.Hour)}))
	g := v.gate()
	for _, line := range []string{
		`room_semaphore_missing{room="folk"} 1`, `room_opens_while_off{room="rock"} 1`, `server_up{room="folk"} 0`, "server_up 1",
		`room_semaphore_missing{room="rock"} 0`, `room_opens_while_off{room="folk"} 0`, `room_on{room="rock"} 0`, `room_on{room="typo"} 1`,
	} {
		g.awaitMetric(line)
	}
	v.awaitLog(`prints the cure" room=folk`)
	v.awaitLog("the sale opens while its room is off")
	g.visitor("/typo/", 429, `"state":"outage"`)
	equal(t, "a guest", entryOf(g.browser(), "/typo/"), "429")

	v.server.SetSemaphore("folk", 1)
	v.edit(g, "rock,/rock/,+100h,+103h,,", "folk,/folk/,+100h,,,")
	g.awaitMetric(`room_opens_while_off{room="rock"} 0`)
	g.awaitMetric(`room_semaphore_missing{room="folk"} 0`)
	v.failWith(http.StatusServiceUnavailable)
	g.awaitMetric("server_up 0")
	g.awaitMetric(`room_semaphore_missing{room="folk"} 0`)
}

func TestAShutDoorShowsLongBeforeItsOpening(t *testing.T) {
	v := newVenue(t, "rock,/rock/,+100h,,,", "jazz,/jazz/,,,,")
	admin := v.server.Admin()
	must(t, admin.SetSemaphore(t.Context(), "rock", reservation.Controls{OpenAt: v.began.Add(101 * time.Hour)}))
	must(t, admin.PauseSemaphore(t.Context(), "rock"))
	must(t, admin.PauseSemaphore(t.Context(), "jazz"))
	g := v.gate()
	g.awaitMetric(`room_opens_while_off{room="rock"} 1`)
	v.awaitLog("the door is paused or closed, and will not open")
	must(t, admin.ResumeSemaphore(t.Context(), "rock"))
	g.awaitMetric(`room_opens_while_off{room="rock"} 0`)
	g.awaitMetric(`room_opens_while_off{room="jazz"} 0`) // whose sale is under way
}

func TestATokenThatIsLimitedToItsRoomsShowsTheServerAsUp(t *testing.T) {
	v := newVenue(t, rockRow)
	server := *v.api.Load()
	v.replaceServer(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.URL.Path, "/rock") {
			server.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusForbidden)
		fmt.Fprint(w, `{"status": 403, "code": "forbidden"}`)
	})
	g := v.gate()
	g.awaitMetric("server_up 1")
	g.awaitMetric(`server_up{room="rock"} 1`)
}

func TestAddressesGoWithTheirRoom(t *testing.T) {
	rows := []string{"rock,/rock/,,,,", "a.new,/a.new/,,,,", "a,/a/,,+1s,,", "b,/b/,,+2s,,", "deleted,/deleted/,,,,"}
	v, dir := newVenue(t, rows...), t.TempDir()
	flags := twoPlaces(filepath.Join(dir, "places"))
	files := func() string {
		names, _ := filepath.Glob(filepath.Join(dir, "*"))
		return strings.ReplaceAll(strings.Join(names, " "), dir+"/", "")
	}
	g := v.gate(flags)
	for _, room := range []string{"rock", "rock", "a.new", "a", "b", "deleted"} {
		v.server.SetSemaphore(room, 0)
		g.visitor("/"+room+"/", 429, `"state":"waiting"`)
	}
	g.stop()
	for _, name := range []string{"places", "places.a.room.new", "places-of-mine"} {
		must(t, os.WriteFile(filepath.Join(dir, name), nil, 0o600))
	}

	v.advance(time.Second)
	v.save(rows[0], "a.new,/a.new/,+1h,,,", rows[2], rows[3])
	g = v.gate(flags)
	g.visitor("/rock/", 429, `"shared_address":true`)
	equal(t, "after the start", files(), "places-of-mine places.a.new.room places.b.room places.rock.room")
	equal(t, "a room that is still to come", strings.Contains(readText(t, filepath.Join(dir, "places.a.new.room")), "127.0.0.1"), true)
	v.advance(time.Second)
	eventually(t, "the file of b is gone", func() bool { return files() == "places-of-mine places.a.new.room places.rock.room" })
}

func TestNoConnectionLastsIntoARoom(t *testing.T) {
	v := newVenue(t, "jazz,/socket,+1m,+3m,,", "folk,/folk/,+2m,,,", "rock,/socket,+3m,,,")
	v.shopURL = serve(t, v.shop)
	g := v.gate()
	g.dial("GET /echo HTTP/1.1\nHost: a\nConnection: Upgrade\nUpgrade: h2c\n\n").response()
	equal(t, "a tunnel between sales", v.shop.Requests()[0].Header.Get("Upgrade"), "")

	open := func(cookie string) *rawConn {
		socket := g.dial("GET /socket HTTP/1.1\nHost: a\nCookie: " + cookie + "\n" + socketHeaders)
		equal(t, "status", socket.response().Status, 101)
		return socket
	}
	wantCut := func(socket *rawConn) {
		_, err := socket.in.ReadByte()
		equal(t, "the socket's end", err, io.EOF)
	}
	early := open("")
	v.advance(time.Minute)
	wantCut(early)

	admitted := open(g.visitor("/socket/page", 200).Cookie)
	v.advance(time.Minute)
	v.awaitLog(`"the room is on" room=folk`)
	g.season.sockets.cutOvertaken(g.season.phase())
	io.WriteString(admitted, "\x81\x81\x00\x00\x00\x00a")
	_, err := io.ReadFull(admitted.in, make([]byte, 3))
	must(t, err)
	v.advance(time.Minute)
	wantCut(admitted)
}

func TestRoomsShareTheAllowances(t *testing.T) {
	v := newVenue(t, rockRow, jazzRow)
	arrived, release := make(chan struct{}, 2), make(chan struct{})
	defer close(release)
	g := v.extend(map[string]http.HandlerFunc{"/club/jazz/slow": blocked(arrived, release), "/slow": blocked(arrived, release)}, v.flags)
	cookie := g.visitor("/club/jazz/", 200).Cookie
	for _, path := range []string{"/club/jazz/slow", "/slow"} {
		g.dial("POST " + path + " HTTP/1.1\nHost: a\nCookie: " + cookie + "\n\n")
		<-arrived
	}
	g.awaitInUse(&g.allowances.admitted, 1)
	g.awaitInUse(&g.allowances.open, 1)
}

func TestPlacesSurviveAChangeToAndFromACalendar(t *testing.T) {
	v := newVenue(t, rockRow, jazzRow)
	g := v.gate()
	single := v.site.gate(func(c *Config) { c.Semaphore, c.Protect = "rock", []string{"/club/rock(/|$)"} })
	ann, bob := g.visitor("/club/rock/", 429), single.visitor("/club/rock/", 429)
	want(t, single.as(ann).Send("POST", pollRoute, roomHeader+": rock"), 200, `"ahead":0`)
	want(t, g.as(bob).Send("POST", pollRoute), 200, `"ahead":1`)
	want(t, g.as(bob).Visit("/club/rock/"), 429, `"ahead":1`)
}

func TestNothingOfRoomsShowsWithoutACalendar(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate(func(c *Config) { c.Protect = []string{"/club/rock/"} })
	ann := g.browser()
	page := ann.Visit("/club/rock/")
	equal(t, "the page names a room", strings.Contains(page.Body, roomHeader), false)
	equal(t, "the cookie", strings.HasPrefix(ann.Cookie, ticket.CookieName+"="), true)
	equal(t, "a poll that names another room", pollRoom(ann, "jazz").State, "waiting")
	for _, uri := range []string{"/club/jazz/../rock/", "/static//a.css"} {
		equal(t, uri, entryOf(ann, uri), "429")
	}
	equal(t, "Script-Name", entryOf(ann, "/about", "Script-Name: /a"), "429")
	want(t, ann.Send("POST", "/club/rock/cart", navigate, "Referer: "+g.url+"/club/"), 303, "to=%2Fclub%2F\r\n")

	monitor := gatetest.Browser{T: t, URL: g.monitoring}
	var series []string
	for _, match := range regexp.MustCompile(`(?m)^ticketing_gate_(\w+(?:\{\w+)?)`).FindAllStringSubmatch(monitor.Send("GET", "/metrics").Body, -1) {
		series = append(series, match[1])
	}
	equal(t, "metrics", strings.Join(slices.Compact(series), " "), "admissions_total behind_seconds_total codes codes_stale inside joins_total overloaded_total "+
		"requests_total{outcome server_errors_total server_up shop_errors_total shop_failures_total shop_response_seconds_total "+
		"shop_responses_total staff_codes waiting")

	s.gate(func(c *Config) { c.Mode = Off }).dial("GET /echo HTTP/1.1\nHost: a\nConnection: Upgrade\nUpgrade: h2c\n\n").response()
	equal(t, "a tunnel with --off", s.shop.Requests()[0].Header.Get("Upgrade"), "h2c")
}
