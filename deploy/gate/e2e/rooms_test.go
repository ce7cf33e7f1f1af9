package e2e

import (
	"bufio"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// twoRooms is a site whose rooms rock and jazz are both on, and admit nobody at first.
type twoRooms struct{ *sale }

func startTwoRooms(t *testing.T, f front, nodes int) twoRooms {
	v := twoRooms{&sale{standIn: gatetest.NewShop()}}
	shop := httptest.NewServer(v.standIn)
	t.Cleanup(shop.Close)
	calendar := write(t, t.TempDir(), "rooms.csv", "room,paths\nrock,/club/rock/\njazz,/club/jazz/\n")
	v.site = startSite(t, f, nodes, shop.Listener.Addr().String(), "--rooms", calendar)
	v.setCapacity("rock", 0)
	v.setCapacity("jazz", 0)
	return v
}

func (v twoRooms) setCapacity(room string, capacity int) {
	await(v.t, "the capacity of "+room, func() bool {
		_, err := v.leader().Semaphore(http.MethodPatch, room, fmt.Sprintf(`{"capacity": %d}`, capacity))
		return err == nil
	})
}

// place loads the room's page, and returns the reference that its poll gets.
func (v twoRooms) place(b *gatetest.Browser, room string, ahead int) (id string) {
	v.t.Helper()
	await(v.t, fmt.Sprint(ahead, " ahead in ", room), func() bool {
		page := b.Visit("/club/" + room + "/").Place()
		p := b.Send(http.MethodPost, "/.gate/poll", "Ticketing-Room: "+room).Place()
		id = p.ID
		return p.State == "waiting" && p.ID == page.ID && p.Ahead != nil && *p.Ahead == ahead
	})
	return id
}

// sendVerbatim sends a target that Go's client would escape or refuse, and returns the status.
func (v twoRooms) sendVerbatim(b *gatetest.Browser, target string, headers ...string) int {
	v.t.Helper()
	conn, err := net.Dial("tcp", v.front)
	check(v.t, err)
	defer conn.Close()
	check(v.t, conn.SetDeadline(time.Now().Add(patience)))
	headers = append(headers, "Host: "+v.front, "Cookie: "+b.Cookie, "Sec-Fetch-Mode: navigate")
	fmt.Fprintf(conn, "GET %s HTTP/1.1\r\n%s\r\n\r\n", target, strings.Join(headers, "\r\n"))
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	check(v.t, err)
	defer response.Body.Close()
	return response.StatusCode
}

func startTraefikInFront(t *testing.T, program string, a addresses) *daemon.Process {
	dir := t.TempDir()
	write(t, dir, "traefik-routes.yml", readdress(t, "http:\n  routers: {all: {rule: 'PathPrefix(`/`)', service: gates}}\n"+
		"  services: {gates: {loadBalancer: {servers: [{url: 'http://127.0.0.1:8080'}, {url: 'http://127.0.0.1:8081'}]}}}\n", a))
	config := write(t, dir, "traefik.yml", shipped(t, "traefik.yml", a, "127.0.0.1:8079", freeAddress(t), "/etc/traefik", dir))
	return start(t, daemon.Options{Bin: program, Args: []string{"--configFile=" + config}})
}

func TestRoomsBehindEveryProxy(t *testing.T) {
	fronts := allFronts()
	fronts["haproxy"] = haproxy
	fronts["nginx in front"] = nginxInFront
	fronts["traefik in front"] = front{program: "traefik", balancesOnly: true, start: startTraefikInFront}
	for name, f := range fronts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := startTwoRooms(t, f, 1)
			ann := v.stranger(t)
			v.place(ann, "jazz", 0)
			rock := v.place(ann, "rock", 0)
			v.setCapacity("jazz", 1)
			// A call claims the permit, because Traefik drops the cookie of a room from a check that passes.
			await(t, "a call in jazz", func() bool { return shows(ann.Send(http.MethodGet, "/club/jazz/"), "Shop") })
			v.checkOrdinaryURLs(ann)
			v.checkSpellings(ann)
			if got := v.place(ann, "rock", 0); got != rock {
				t.Errorf("the place %s has become %s", rock, got)
			}
			v.setCapacity("rock", 1)
			await(t, "a page of rock", func() bool { return shows(ann.Visit("/club/rock/"), "Shop") })
		})
	}
}

func (v twoRooms) checkOrdinaryURLs(inJazz *gatetest.Browser) {
	for _, uri := range []string{
		"/", "/club/", "/club/rock-2/", "/static//a.css", "/media/rock%20night.jpg", "/search?q=../club/rock/&off=100%25",
		"/login?next=%2Fclub%2Frock%2F", "/wait...what", "/caf%C3%A9/", "/.well-known/security.txt", "/cart;jsessionid=1A2B",
		"/club/jazz", "/Club/Jazz/", "/club/jazz//cart", "/club/jazz/a%20b?seat=1", "/club/jazz/cart;jsessionid=1A2B", "/club/jazz/@me/a+b,c",
	} {
		if got := inJazz.Visit(uri); got.Status != http.StatusOK || got.FromGate() {
			v.t.Errorf("%s: %d %.200s", uri, got.Status, got.Body)
		}
	}
	if got := v.sendVerbatim(inJazz, "/club/jazz/../rock/"); got != http.StatusBadRequest && got != http.StatusTooManyRequests {
		v.t.Errorf("an ambiguous path: %d", got) // Traefik cleans it, so that it waits
	}
}

func (v twoRooms) checkSpellings(inJazz *gatetest.Browser) {
	targets := []string{"/club/rock", "/CLUB/Rock/", "/club/%72ock/", "/club/%2572ock/", "/club/rock;a=1/", "http://" + v.front + "/club/rock/"}
	for _, slash := range []string{"/", "//", "/./", "%2f", "%252F", `\`, "%5c", ";a/", "/%2e/"} {
		targets = append(targets, "/club"+slash+"rock/", "/"+slash+"club/rock/", "/club/rock"+slash+"cart")
		for _, up := range []string{"..", "%2e%2E", ".%2e", "%252e%252e", "..;", ".%09."} {
			for _, from := range []string{"/club/jazz", "/club/jazz/#", "/static", "/.gate"} {
				targets = append(targets, from+slash+strings.Repeat(up+slash, strings.Count(from, "/"))+"club/rock/")
			}
		}
	}
	for _, target := range targets {
		v.sendVerbatim(inJazz, target)
	}
	for _, name := range []string{"X-Original-URL", "X_Original_URL", "X-Rewrite-Url"} {
		v.sendVerbatim(inJazz, "/club/jazz/", name+": /club/rock/")
		v.sendVerbatim(inJazz, "/club/jazz/", name+": /club/rock/", "Connection: "+name)
	}
	v.sendVerbatim(inJazz, "/club/rock/", "X-Forwarded-Uri: /club/jazz/", "Ticketing-Room: jazz")
	v.sendVerbatim(inJazz, "/club/rock/", "Connection: X-Forwarded-Uri")

	for _, r := range v.standIn.Requests() {
		for _, target := range []string{r.URI, r.Header.Get("X-Original-URL"), r.Header.Get("X_Original_URL"), r.Header.Get("X-Rewrite-Url")} {
			if mayServeRock(target) {
				v.t.Errorf("%s reached the shop, with %v", r.URI, r.Header)
			}
		}
	}
}

// mayServeRock reads a target as the most lenient of shops would.
func mayServeRock(target string) bool {
	target, _, _ = strings.Cut(target, "?")
	for range 2 {
		if decoded, err := url.PathUnescape(target); err == nil {
			target = decoded
		}
	}
	target = strings.NewReplacer(`\`, "/", "\t", "").Replace(strings.ToLower(target))
	target = regexp.MustCompile(`;[^/]*`).ReplaceAllString(target, "")
	return strings.HasPrefix(path.Clean(target)+"/", "/club/rock/")
}

func TestRoomsOutlastTheLeaderAndAGate(t *testing.T) {
	t.Parallel()
	v := startTwoRooms(t, forwardAuthFronts["nginx"], 3)
	ann, bob := v.stranger(t), v.stranger(t)
	places := func() string {
		return fmt.Sprintln(v.place(ann, "rock", 0), v.place(bob, "rock", 1), v.place(bob, "jazz", 0), v.place(ann, "jazz", 1))
	}
	before := places()
	v.shielded(t, func() {
		v.leader().Kill()
		if after := places(); after != before {
			t.Fatalf("the places %s have become %s", before, after)
		}
	})
	v.setCapacity("jazz", 1)
	await(t, "the first buyer in jazz", func() bool { return shows(bob.Visit("/club/jazz/"), "Shop") })
	v.killGate(0)
	if got := bob.Visit("/club/jazz/"); !shows(got, "Shop") {
		t.Errorf("the admitted buyer: %+v", got)
	}
	v.place(ann, "jazz", 0)
	v.place(bob, "rock", 1)
}
