package gate

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

const (
	unsentNotice = "an earlier attempt may have"
	ranOut       = "Your time in the shop ran out"
)

func TestAFormNeverStartsASecondVisit(t *testing.T) {
	for name, enter := range map[string]func(*site) *gatetest.Browser{
		"an open room": func(s *site) *gatetest.Browser { return s.gate().admitted() },
		"a presale":    func(s *site) *gatetest.Browser { return s.gate(newListFile(s.t, annsCode).asCodes).withCode(annsCode) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 5)
			b := enter(s)
			want(t, b.Send("POST", "/order", navigate), 303, "Location: /thanks")
			s.advance(2 * DefaultMaxVisit)

			for _, asksForPage := range []string{navigate, "Accept: text/html"} {
				want(t, b.Send("POST", "/order", asksForPage), 303, "Location: "+unsentRoute)
			}
			want(t, b.Send("GET", checkRoute, navigate, "X-Forwarded-Method: POST", "X-Forwarded-Uri: /order"), 303, "Location: "+unsentRoute)
			want(t, b.Send("POST", "/order", "HX-Request: true", "HX-Boosted: true"), 429, "Hx-Redirect: "+unsentRoute)
			want(t, b.Visit(unsentRoute), 429, unsentNotice, `"state":"admitted"`)
			equal(t, "orders", len(s.shop.Orders()), 1)

			want(t, b.Send("POST", "/order", navigate), 303, "Location: /thanks")
		})
	}
}

func TestAFormStartsAFirstVisit(t *testing.T) {
	want(t, newSite(t, 1).gate().ticketed().Send("POST", "/order", navigate), 303, "Location: /thanks")
}

func TestTheWayBackFromANoticeAvoidsAPageThatTakesNoGET(t *testing.T) {
	respond := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status) }
	}
	g := newSite(t, 1).extend(map[string]http.HandlerFunc{"/405": respond(405), "/404": respond(404), "/403": respond(403), "/{$}": respond(404)})
	b := g.browser()
	want(t, b.Visit("/gig"), 200)
	from := func(route, to string) string { return "Referer: " + g.url + via(route, to) }
	for _, path := range []string{"/404", "/405"} {
		want(t, b.Send("GET", path, navigate, from(unsentRoute, path)), 302, "Location: /\r\n")
	}

	want(t, b.Send("GET", "/403", navigate, from(unsentRoute, "/403")), 403)
	want(t, b.Send("GET", "/", navigate, from(unsentRoute, "/")), 404)
	want(t, b.Send("GET", "/404", navigate, from(unsentRoute, "/other")), 404)
	want(t, b.Send("GET", "/404", navigate, from(waitRoute, "/404")), 404)
	want(t, b.Send("POST", "/404", navigate, from(unsentRoute, "/404")), 404)
	want(t, b.Send("GET", "/404", fetch, from(unsentRoute, "/404")), 404)
}

func TestALateReturnFromTheBankCanQueueForItsPage(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	late := g.admitted()
	s.advance(2 * DefaultMaxVisit)
	s.pause()
	const thanks = "/thanks?order=1&payment=a%26b&resume"
	for i, b := range []*gatetest.Browser{late, g.browser()} {
		page := b.Visit(thanks)
		want(t, page, 429, "your order may be incomplete")
		s.wantRoom(0, i)
		link := strings.ReplaceAll(regexp.MustCompile(`id="resume" href="([^"]+)"`).FindStringSubmatch(page.Body)[1], "&amp;", "&")
		want(t, b.Visit(link), 429, `"state":"paused"`)
		s.wantRoom(0, i+1)
	}

	must(t, s.server.Admin().ResumeSemaphore(t.Context(), "door"))
	want(t, late.Visit(resumeLink(thanks, false)), 200, "Refresh: 0; url="+thanks+"\r\n")
	want(t, late.Visit(thanks), 200, "Thank you")
}

func TestTheCauseOutlastsTheRequestThatRejoined(t *testing.T) {
	s := newSite(t, 1)
	g := s.gate()
	b := g.admitted()
	s.advance(2 * DefaultMaxVisit)
	s.pause()
	want(t, b.Send("GET", "/heartbeat", fetch), 429, endedHeader+": expired")
	want(t, b.Send("GET", "/seats", fetch), 429, endedHeader+": expired")
	for range 2 {
		want(t, b.Visit("/"), 429, ranOut)
	}
	equal(t, "the cause in a poll", b.Poll().Ended, "")
	equal(t, "the cause for another buyer", g.browser().Visit("/").Place().Ended, "")

	must(t, s.server.Admin().ResumeSemaphore(t.Context(), "door"))
	want(t, b.Visit("/"), 200)
	equal(t, "the cause after the next admission", b.Visit(unsentRoute).Place().Ended, "")
}

func TestTheStartIsShownToThoseWhoHaveNoCountdown(t *testing.T) {
	s := newSite(t, 1)
	opening := s.server.Now().Add(30 * 24 * time.Hour)
	s.set(reservation.Controls{OpenAt: opening})
	start := `<dd id="opening">` + opening.UTC().Format("2006-01-02 15:04 UTC")
	want(t, s.gate(newListFile(t, annsCode).asCodes).browser().Visit("/"), 429, needsCode, start, `<dl id="figures">`)

	b := s.gate().browser()
	want(t, b.Visit("/"), 429, start, `<dd id="countdown">about 30 days`)
	s.pause()
	want(t, b.Visit("/"), 429, `"state":"paused"`, start, `<dl id="figures">`, `<dd id="countdown"></dd>`)
}

// sendUpload sends the whole of a form before it reads, as a browser does. It is larger than what net/http and the sockets absorb.
func sendUpload(g *testGate, path, cookie string) gatetest.Response {
	const size = 16 << 20
	c := g.dial(fmt.Sprintf("POST %s HTTP/1.1\nHost: shop\n%s\nCookie: %s\nContent-Length: %d\n\n", path, navigate, cookie, size))
	_, err := c.Write([]byte(strings.Repeat("x", size)))
	must(g.site.t, err)
	return c.response()
}

func TestAnUploadGetsTheGatesResponse(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate()
	want(t, sendUpload(g, "/order", g.waiter().Cookie), 303, "Location: "+unsentRoute)
	want(t, sendUpload(s.gate(newListFile(t, annsCode).asCodes), codeRoute, ""), 422, "That code is not valid")
	s.wantShopUntouched()

	s.shopURL = serve(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	want(t, sendUpload(s.gate(), "/webhook", ""), 502, "The shop is not responding")
}

func TestRefusedUploadsHaveAShareAndASize(t *testing.T) {
	s := newSite(t, 0)
	g := s.gate(func(c *Config) { c.MaxConnections = 64 })
	head := "POST /order HTTP/1.1\nHost: shop\nCookie: " + g.waiter().Cookie + "\n" + navigate + "\nContent-Length: "
	wantUnread := func(c *rawConn) {
		t.Helper()
		response, err := http.ReadResponse(c.in, nil)
		must(t, err)
		equal(t, "the first status", response.StatusCode, 303)
		equal(t, "closes the connection", response.Close, true)
	}
	wantUnread(g.dial(head + "100000\nExpect: 100-continue\n\n"))
	tooLarge := g.dial(fmt.Sprint(head, maxDrainedBytes+1, "\n\n"))
	go tooLarge.Write(make([]byte, maxDrainedBytes+1)) // ends when the gate or the test closes the connection
	wantUnread(tooLarge)

	share, entered := g.allowances.drained.enter(owner{})
	equal(t, "a share is free", entered, true)
	defer share.release()
	beyondShare := g.dial(head + "100000\n\n" + strings.Repeat("x", 100000))
	wantUnread(beyondShare)
}

// nginx passes on a form's Content-Length without its body, unless it is told to remove that header.
func TestACheckAwaitsNoBody(t *testing.T) {
	g := newSite(t, 1).gate()
	const size = 20
	check := g.dial(fmt.Sprintf("GET %s HTTP/1.1\nHost: shop\nCookie: %s\nX-Forwarded-Method: POST\nX-Forwarded-Uri: /order\nContent-Length: %d\n\n%s",
		checkRoute, g.admitted().Cookie, size, strings.Repeat("x", size)))
	response, err := http.ReadResponse(check.in, nil)
	must(t, err)
	equal(t, "the status", response.StatusCode, 200)
	equal(t, "closes the connection, whose body is unread", response.Close, true)
}
