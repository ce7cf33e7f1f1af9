package browser

import (
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate"
)

const (
	invitedCode = "7K3M-9QXA-B2CD-W4TZ"
	invitation  = "/.gate/code?to=/gig#" + invitedCode
	enterKey    = "\ue007"
	selectAll   = "\ue009a\ue000" // Ctrl-A
)

// codeList returns the path of a list with invitedCode.
func codeList(t *testing.T) string {
	list := filepath.Join(t.TempDir(), "codes.csv")
	if err := os.WriteFile(list, []byte(invitedCode), 0o600); err != nil {
		t.Fatal(err)
	}
	return list
}

func TestCodeForm(t *testing.T) {
	page := webdriver.Open(t, "about:blank")
	list := codeList(t)
	presale := func(c *gate.Config) { c.Codes = list }
	for _, scenario := range []struct {
		name   string
		change func(*gate.Config)
		run    func(*room)
	}{
		{"link", presale, followLink}, {"no scripts", presale, typeWithoutScripts}, {"screen reader", presale, readAloud},
		{"languages", presale, formLanguages}, {"another site", presale, postFromAnotherSite},
		{"rewritten links", presale, followRewrittenLinks}, {"general sale", presale, awaitGeneralSale},
		{"general sale in the dialog", presale, awaitGeneralSaleInDialog},
		{"a link to the shop", presale, followShopLink}, {"closed and reopened", presale, closeAndReopen},
		{"a long paste", presale, pasteTooMuch}, {"a refused form", presale, keepNoticeInGeneralSale},
		{"old link", func(*gate.Config) {}, followOldLink}, {"staff", func(c *gate.Config) { c.Staff = list }, staffOnly},
		{"a mistyped staff code", func(c *gate.Config) { c.Staff = list }, mistypeStaffCode},
	} {
		t.Run(scenario.name, func(t *testing.T) {
			r := newRoom(t, page, scenario.change)
			scenario.run(r)
			if errors := r.Console("429", "422", "403"); len(errors) > 0 {
				t.Errorf("console: %q", errors)
			}
			if reached := fmt.Sprint(r.shop.Requests()); strings.Contains(reached, invitedCode) {
				t.Errorf("the code reached the shop: %s", reached)
			}
		})
	}
}

// typeCode types into the form, and presses Enter.
func (r *room) typeCode(code string) {
	var element map[string]string
	r.Ask("/element", map[string]any{"using": "css selector", "value": "#code"}, &element)
	for _, id := range element {
		r.Ask("/element/"+id+"/value", map[string]any{"text": code + enterKey}, nil)
	}
}

func followLink(r *room) {
	r.Load(r.url + invitation)
	r.Await(fmt.Sprintf(`document.getElementById("code").value === %q && !location.href.includes("#")`, invitedCode))
	r.Ask("/refresh", map[string]any{}, nil)
	r.Await(fmt.Sprintf(`document.getElementById("code").value === %q`, invitedCode))
	r.shows("code", "This sale needs a code")
	r.wantRoom(0, 0)
	r.Click("#submit")
	r.Text("h1", "You are in the queue")
	r.wantRoom(0, 1)

	// The page learns from its poll that the ticket is gone, as it does of a ban.
	r.Command("Network.clearBrowserCookies", map[string]any{})
	r.pollNow()
	r.Text("h1", "This sale needs a code")
	r.server.SetSemaphore("door", 1)
	r.typeCode(invitedCode)
	r.Text("h1", "^Shop$")
	r.Await(`location.href.endsWith("/gig")`)
	r.wantRoom(1, 0)
}

func typeWithoutScripts(r *room) {
	r.Command("Emulation.setScriptExecutionDisabled", map[string]any{"value": true})
	defer r.Command("Emulation.setScriptExecutionDisabled", map[string]any{"value": false})
	r.server.SetSemaphore("door", 1)
	r.Load(r.url + "/.gate/code?to=/gig%3Fday%3D2#" + invitedCode)
	r.typeCode("7k3m 9qxa b2cd w4tz")
	r.awaitRequest("/gig?day=2")
	r.wantRoom(1, 0)
}

// readAloud checks what the browser gives a screen reader after a wrong code.
func readAloud(r *room) {
	r.Load(r.url + "/gig")
	r.typeCode("not-the-right-code")
	r.Text("[role=alert]", "not valid")
	r.shows("code-wrong", "This sale needs a code")
	r.Await(`document.activeElement.id === "code" && document.title.includes("not valid")`)
	r.Await(`document.activeElement.value === "not-the-right-code"`)

	type value struct{ Value any }
	var tree struct {
		Nodes []struct{ Role, Name, Description value }
	}
	r.Ask("/goog/cdp/execute", map[string]any{"cmd": "Accessibility.getFullAXTree", "params": map[string]any{}}, &tree)
	var spoken strings.Builder
	for _, node := range tree.Nodes {
		fmt.Fprintf(&spoken, "%v %v: %v\n", node.Role.Value, node.Name.Value, node.Description.Value)
	}
	for _, want := range []string{"heading This sale needs a code", "textbox Code: That code is not valid", "button Continue", "alert "} {
		if !strings.Contains(spoken.String(), want) {
			r.t.Errorf("no %q in:\n%s", want, &spoken)
		}
	}
	r.typeCode(selectAll + invitedCode)
	r.Text("h1", "You are in the queue")
	r.Await(`location.pathname === "/gig"`)
}

func formLanguages(r *room) {
	defer r.Command("Emulation.setUserAgentOverride", map[string]any{"userAgent": ""})
	for language, heading := range map[string]string{"de": "einen Code", "es": "un código", "fr": "un code", "ko": "코드", "ja": "コード"} {
		r.Command("Emulation.setUserAgentOverride", map[string]any{"userAgent": "test", "acceptLanguage": language})
		r.Load(r.url)
		r.shows("code-"+language, heading)
	}
}

func postFromAnotherSite(r *room) {
	r.routes.HandleFunc("/form", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
		fmt.Fprintf(w, `<link rel="icon" href="data:,"><form method="post" action="%s/.gate/code"><input id="code" name="code"></form>`, r.url)
	})
	r.Load(strings.Replace(r.elsewhere, "localhost", "other.test", 1) + "/form")
	r.typeCode(invitedCode)
	r.Text("body", "another site cannot send a code")
	r.wantRoom(0, 0)
}

func followRewrittenLinks(r *room) {
	r.server.SetSemaphore("door", 1)
	for _, link := range []string{invitation + "?utm_source=news", strings.Replace(invitation, "#", "%23", 1) + "&utm_source=news"} {
		r.Command("Network.clearBrowserCookies", map[string]any{})
		r.Load(r.url + link)
		r.Await(`document.getElementById("code").value !== ""`)
		r.Click("#submit")
		r.Text("h1", "^Shop$")
		r.Await(`location.href.endsWith("/gig")`)
	}
}

// endPresale does what the guide prints: it schedules a draw, and puts a gate without codes in the place of the first.
func (r *room) endPresale() { r.setFront(r.generalSale()) }

func (r *room) generalSale() frontProxy {
	admin, ctx := r.server.Admin(), r.t.Context()
	r.must(admin.SetSemaphore(ctx, "door", reservation.Controls{OpenAt: r.server.Now().Add(time.Hour), Shuffle: new(true)}))
	r.must(admin.ResumeSemaphore(ctx, "door"))
	general, err := gate.New(gate.Config{
		Shop: r.elsewhere, Semaphore: "door", Secrets: []string{"a-secret-for-tests-only"}, Now: r.server.Now,
		Log: slog.New(slog.DiscardHandler), Storefronts: []string{r.elsewhere},
	}, r.server.Reservations())
	r.must(err)
	return func(w http.ResponseWriter, req *http.Request, _ http.Handler) { general.ServeHTTP(w, req) }
}

// awaitGeneralSale starts on the response to a wrong code, which a reload would send again.
func awaitGeneralSale(r *room) {
	r.Load(r.url + "/gig")
	r.typeCode("not-the-right-code")
	r.Text("[role=alert]", "not valid")
	r.must(r.server.Admin().CloseSemaphore(r.t.Context(), "door", "The presale is sold out."))
	r.pollNow()
	r.Text("#reason", "The presale is sold out")
	r.Await(`document.getElementById("code").value === "not-the-right-code"`)
	r.endPresale()
	r.pollNow()
	r.Text("h1", "has not started")
	r.Await(`location.pathname === "/gig"`)
	r.wantRoom(0, 1)
}

func awaitGeneralSaleInDialog(r *room) {
	r.openStorefront("")
	r.Eval("void ticketingGate.admission()", nil)
	r.Text(dialog, "needs a code")
	r.must(r.server.Admin().CloseSemaphore(r.t.Context(), "door", "The presale is sold out."))
	r.pollNow()
	r.Text(dialog, "The sale is closed.*The presale is sold out")
	r.Await(fmt.Sprintf("!document.querySelector(%q).checkVisibility()", dialog+" input"))
	r.endPresale()
	r.pollNow()
	r.Text(dialog, "has not started")
	r.wantRoom(0, 1)
}

// followShopLink keeps the query and the fragment, also through a wrong code.
func followShopLink(r *room) {
	r.server.SetSemaphore("door", 1)
	page := "/gig?" + strings.Repeat("a=b&", 255) + "#row-7"
	r.Load(r.url + page)
	r.typeCode("not-the-right-code")
	r.Text("[role=alert]", "not valid")
	r.Await(`document.getElementById("code").value === "not-the-right-code"`)
	r.typeCode(selectAll + invitedCode)
	r.Text("h1", "^Shop$")
	r.Await(fmt.Sprintf("location.href === %q", r.url+page))
}

func closeAndReopen(r *room) {
	const showsField = `document.getElementById("code").checkVisibility()`
	admin, ctx := r.server.Admin(), r.t.Context()
	r.Load(r.url + invitation)
	r.must(admin.CloseSemaphore(ctx, "door", "Sold out"))
	r.pollNow()
	r.shows("code-closed", "The sale is closed")
	r.Await("!" + showsField)
	r.Click("#staff")
	r.Await(showsField)

	r.Load(r.url + "/gig")
	r.Await("!" + showsField)
	r.setDoor(reservation.Controls{OpenAt: r.server.Now().Add(time.Hour)})
	r.must(admin.ResumeSemaphore(ctx, "door"))
	r.keepPolling()
	r.shows("code-opening", "This sale needs a code")
	r.Text("#opening", `\d:\d\d`)
	r.Await(showsField + ` && !document.getElementById("staff").checkVisibility()`)
}

func pasteTooMuch(r *room) {
	r.Load(r.url + "/gig")
	r.Eval(`void (document.getElementById("code").value = "the whole invitation ".repeat(500))`, nil)
	r.Click("#submit")
	r.Text("[role=alert]", "not valid")
}

func keepNoticeInGeneralSale(r *room) {
	r.Load(r.url + "/.gate/unsent?to=/gig")
	r.Text("h1", "needs a code")
	r.endPresale()
	r.pollNow()
	r.Text("h1", "has not started")
	r.Text("#unsent", "did not reach the shop")
}

func followOldLink(r *room) {
	r.Load(r.url + invitation)
	r.Text("h1", "You are in the queue")
	r.Await(`location.pathname === "/gig" && location.hash === ""`)
}

func mistypeStaffCode(r *room) {
	r.Load(r.url + "/.gate/code?to=/gig")
	r.typeCode("7K3M-9QXA-B2CD-W4TX")
	r.Text("[role=alert]", "not valid")
	r.wantRoom(0, 0)
	r.typeCode(invitedCode)
	r.Text("h1", "^Shop$")

	// A buyer who has typed the code of a past presale can still join.
	r.Command("Network.clearBrowserCookies", map[string]any{})
	r.Load(r.url + "/.gate/code?to=/gig")
	r.typeCode("a-code-of-the-presale")
	r.Text("[role=alert]", "not valid")
	r.Click("#submit")
	r.Text("h1", "You are in the queue")
}

func staffOnly(r *room) {
	r.Load(r.url + "/.gate/code?to=/gig#A-CODE-OF-THE-PRESALE")
	r.shows("code-optional", "This sale needs no code")
	r.Click("#submit")
	r.Text("h1", "You are in the queue")
	r.Load(r.url + invitation)
	r.Click("#submit")
	r.Text("h1", "^Shop$")
	r.Await(`location.hash === ""`)
}
