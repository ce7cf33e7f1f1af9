package gate

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate/internal/echo"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// escaped returns the request target of a path that lacks its leading slash.
func escaped(path string) string { return (&url.URL{Path: "/" + path}).EscapedPath() }

func TestNoSimilarPathIsOpen(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate()
	s.pause() // so that nobody passes as a guest
	for way, passes := range map[string]func(method, uri string) bool{
		"proxied": func(method, uri string) bool {
			before := len(s.shop.Requests())
			g.respond(incoming(method, uri, ""))
			return len(s.shop.Requests()) > before
		},
		"forward-auth": func(method, uri string) bool {
			return g.respond(incoming("GET", checkRoute, "", "X-Forwarded-Method: "+method, "X-Forwarded-Uri: "+uri)).Code == http.StatusOK
		},
	} {
		for _, open := range []string{"robots.txt", "webhook"} {
			seeds.Only(t, way, open, func(path string) bool { return passes("GET", escaped(path)) })
		}
		seeds.Only(t, way, "static", func(path string) bool { return passes("GET", escaped(path+"/a")) }, "static/x")
		equal(t, way+" with a query", passes("GET", "/robots.txt?route=checkout"), false)
		equal(t, way+" with a POST", passes("POST", "/robots.txt"), false)
	}
	equal(t, "with a body", g.requestFor(incoming("GET", "/robots.txt", "x")).isOpen(), false)
}

func TestOnlyTheExactPrefixBelongsToTheGate(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate(func(c *Config) { c.Mode = Off })
	seeds.OnlyWithPrefix(t, "proxied", ownPrefix[1:], func(path string) bool {
		before := len(s.shop.Requests())
		g.respond(incoming("GET", escaped(path), ""))
		return len(s.shop.Requests()) == before
	})
	seeds.OnlyWithPrefix(t, "forward-auth", ownPrefix[1:], func(path string) bool {
		return g.respond(incoming("GET", checkRoute, "", "X-Forwarded-Method: GET", "X-Forwarded-Uri: "+escaped(path))).Code != http.StatusOK
	})
	for _, route := range []string{checkRoute, refuseRoute} {
		seeds.Only(t, "a check", route, isForwardAuth)
	}
	for _, route := range []string{checkRoute, healthRoute, pollRoute, enterRoute} {
		seeds.Only(t, "the route", strings.TrimPrefix(route, ownPrefix), func(name string) bool {
			return g.respond(incoming("GET", escaped(ownPrefix[1:]+name), "")).Code != http.StatusNotFound
		})
	}
}

// Only a check stands for another request.
func TestForwardedHeadersOpenNoProxiedRequest(t *testing.T) {
	v := newVenue(t, rockRow)
	for _, g := range []*testGate{v.gate(), v.site.gate()} {
		for _, uri := range []string{"/club/rock/order", "/club/rock" + checkRoute, "/club/rock/?" + checkRoute} {
			r := incoming("GET", uri, "", navigate, "X-Forwarded-Method: GET", "X-Forwarded-Uri: /static/a")
			equal(t, uri, g.respond(r).Code, http.StatusFound)
		}
	}
}

func TestEveryUpgradeButAWebSocketIsATunnel(t *testing.T) {
	isSocket := func(protocols ...string) bool {
		return !(&request{r: &http.Request{Header: http.Header{"Upgrade": protocols}}}).isTunnel()
	}
	seeds.OnlyInAnyCase(t, "the protocol", "websocket", func(protocol string) bool { return isSocket(protocol) }, "")
	for _, protocols := range [][]string{{"websocket", "h2c"}, {"h2c", "websocket"}, {"websocket, h2c"}, {"", "h2c"}} {
		equal(t, fmt.Sprint(protocols), isSocket(protocols...), false)
	}
}

func TestExactlyTheSpellingsOfTheEntryAreGuarded(t *testing.T) {
	for place, touches := range map[string]func(string) bool{
		"a header": func(name string) bool { return touchesEntry(http.Header{name: {"staff"}}) },
		"Connection": func(name string) bool {
			return touchesEntry(http.Header{"Connection": {"close", "a, " + name + " ,b"}})
		},
		"a trailer": func(name string) bool {
			out := &http.Request{Header: http.Header{}, Trailer: http.Header{name: {"staff"}}}
			setEntry(out, entryOpen)
			return len(out.Trailer) == 0
		},
	} {
		seeds.OnlyInAnyCase(t, place, entryHeader, touches, "TicketingxEntry")
	}
}

func TestTheShopEndsOnlyTheExactVisit(t *testing.T) {
	s := newSite(t, 1)
	g := s.extend(map[string]http.HandlerFunc{
		"/end": func(w http.ResponseWriter, r *http.Request) { w.Header().Set(endHeader, r.URL.Query().Get("visit")) },
	})
	buyer := g.admitted()
	visit := g.room.cookies.Read([]string{buyer.Cookie}).Visitor.VisitName()
	end := func(names ...string) {
		uri := "/end?visit=" + url.QueryEscape(strings.Join(names, ","))
		equal(t, "the status", g.respond(incoming("GET", uri, "", "Cookie: "+buyer.Cookie)).Code, http.StatusOK)
	}
	end(seeds.Near(visit)...)
	s.wantRoom(1, 0)
	end(visit)
	s.wantRoom(0, 0)
}

func TestOnlyAReadOfStaffGetsAFaultySignature(t *testing.T) {
	g := newSite(t, 0).gate()
	for _, method := range []string{"GET", "POST"} {
		for _, staff := range []bool{false, true} {
			q := g.requestFor(incoming(method, "/?"+echo.ProbeSignature+"="+echo.MissingSignature, ""))
			q.admitted, q.staff = true, staff
			equal(t, fmt.Sprint(method, " of staff: ", staff), q.signatureProbe() != "", staff && method == "GET")
		}
	}
}

// Letter case and hyphens are no part of a code.
func TestNoSimilarCodeIsListed(t *testing.T) {
	g := newSite(t, 0).gate(newListFile(t, annsCode).asCodes, newListFile(t, staffCode).asStaff)
	plain := func(code string) string { return strings.ToUpper(strings.ReplaceAll(code, "-", "")) }
	for _, valid := range []string{annsCode, staffCode} {
		seeds.Agree(t, "the code", valid, func(code string) bool {
			v, listed := g.room.queue.FindCode(code)
			equal(t, code+" is staff's", g.room.queue.IsStaff(v), listed && valid == staffCode)
			return listed
		}, func(code string) bool { return plain(code) == plain(valid) })
	}
}

func TestOnlyItsExactNameOrCookieSelectsARoom(t *testing.T) {
	p := newVenue(t, rockRow, jazzRow).gate().season.phase()
	for _, r := range p.rooms {
		seeds.Only(t, "the room", r.roomName(), func(name string) bool { return findRoom(p.rooms, name) == r })
		seeds.Only(t, "the cookie", r.cookies.PreferredName(), func(name string) bool { return p.ownerOf(name) == r })
	}
}

// A front proxy sends the requests of all buyers on the same connections.
func TestNoRequestInheritsFromAnotherOnItsConnection(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate(newListFile(t, staffCode).asStaff)
	buyer, staff := g.admitted(), g.browser()
	staff.SendCode(staffCode)
	s.pause() // so that nobody passes as a guest
	_, value, _ := strings.Cut(buyer.Cookie, "=")
	admitted := entryAdmitted + g.room.cookies.Read([]string{buyer.Cookie}).Visitor.VisitName()
	post := func(path, header string) string {
		return "POST " + path + " HTTP/1.1\r\nHost: " + ownHost + "\r\n" + header + "\r\n\r\n"
	}
	entries := map[string]string{ // empty for a request that is refused
		post("/echo", "Cookie: "+buyer.Cookie):                    admitted,
		post("/echo", ticketHeader+": "+value):                    admitted,
		post("/echo", "Cookie: "+staff.Cookie):                    entryStaff,
		post("/webhook", "Accept: */*"):                           entryOpen,
		post("/echo", "Accept: */*"):                              "",
		post("/echo", "Cookie: "+ticket.CookieName+"="+value[1:]): "",
	}

	conn, err := net.Dial("tcp", strings.TrimPrefix(g.url, "http://"))
	must(t, err)
	defer conn.Close()
	must(t, conn.SetDeadline(time.Now().Add(5*time.Minute)))
	in := bufio.NewReader(conn)
	exchange := func(requests ...string) {
		before := len(s.shop.Requests())
		_, err := io.WriteString(conn, strings.Join(requests, ""))
		must(t, err)
		var got, want []string
		for _, request := range requests {
			response, err := http.ReadResponse(in, nil)
			must(t, err)
			_, err = io.Copy(io.Discard, response.Body)
			must(t, err)
			if entries[request] != "" {
				want = append(want, entries[request])
			}
		}
		for _, reached := range s.shop.Requests()[before:] {
			entry, signature := reached.Header.Get(entryHeader), reached.Header.Get(signatureHeader)
			equal(t, "the signature of "+entry, signature, newShopKeys([]string{secret}).sign(entry, s.server.Now()))
			got = append(got, entry)
		}
		equal(t, fmt.Sprintf("the entries of %q", requests), strings.Join(got, "|"), strings.Join(want, "|"))
	}
	for first := range entries {
		for second := range entries {
			exchange(first, second)
			exchange(first)
		}
	}
}

// A season sends a route of the gate that names no room to a keeper that refuses nobody.
func TestNoPathLikeTheGatesOwnGetsAroundARoom(t *testing.T) {
	v := newVenue(t, rockRow, jazzRow)
	g := v.gate()
	for _, uri := range []string{
		"/club/rock/.gate/x", "/club/rock/.gate/check", "/club/rock/?/.gate/", "/.gatex/../club/rock/", "/.Gate/../club/rock/",
		"/x.gate/../club/rock/", "/.gate/../club/rock/",
	} {
		proxied := g.respond(incoming("GET", uri, "", navigate, roomHeader+": none"))
		checked := g.respond(incoming("GET", checkRoute, "", navigate, roomHeader+": none", "X-Forwarded-Method: GET", "X-Forwarded-Uri: "+uri))
		if proxied.Code == http.StatusOK || checked.Code == http.StatusOK {
			t.Errorf("%s: got %d, and %d in a check", uri, proxied.Code, checked.Code)
		}
	}
}

func TestExactlyTheDirectivesOfSharedCachesAreDropped(t *testing.T) {
	for _, directive := range []string{"public", "s-maxage"} {
		seeds.OnlyInAnyCase(t, "the directive", directive, func(name string) bool {
			return privateControl([]string{"max-age=1", "no-transform, " + name + "=1"}, false) == "private, max-age=1, no-transform"
		}, "")
	}
}

func TestOnlyARedirectToTheExactURLIsALoop(t *testing.T) {
	x := &exchange{request: &request{
		entrance: &entrance{common: &common{shop: &shop{local: true, scheme: "http"}}},
		method:   http.MethodGet,
		r:        fromAddress("127.0.0.1", incoming("GET", "/event", "", "X-Forwarded-Proto: https")),
	}}
	seeds.Only(t, "the target", "https://"+ownHost+"/event", func(location string) bool {
		return x.redirectsToItself(&http.Response{StatusCode: http.StatusFound, Header: http.Header{"Location": {location}}})
	})
}
