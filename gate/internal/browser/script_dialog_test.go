package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate"
)

func TestScriptDialog(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	t.Run("says what the page says", func(t *testing.T) { dialogLikePage(newRoom(t, page)) })
	t.Run("a draw in German", func(t *testing.T) { drawInGerman(newRoom(t, page)) })
	t.Run("admission without a cookie", func(t *testing.T) { admissionWithoutCookie(newRoom(t, page)) })

	codes := filepath.Join(t.TempDir(), "codes.csv")
	if err := os.WriteFile(codes, []byte("7K3M-9QXA-B2CD-EF45\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, site := range map[string]func(*room) string{
		"a code on a storefront":    func(r *room) string { return r.elsewhere },
		"a code on the gate's site": func(r *room) string { return r.url },
	} {
		t.Run(name, func(t *testing.T) {
			r := newRoom(t, page, func(cfg *gate.Config) { cfg.Codes, cfg.Open = codes, append(cfg.Open, "/store$") })
			r.openStorefront(clients["fetch"])
			r.Load(site(r) + "/store")
			codeInDialog(r)
		})
	}
}

// openDialogAndPage shows one place in the dialog and, in a frame, on the waiting page.
func (r *room) openDialogAndPage() {
	r.servePage("/static/both", `<script src="/.gate/gate.js"></script><iframe id="page" src="/gig"></iframe>`)
	r.Load(r.url + "/static/both")
	r.Eval("void ticketingGate.admission()", nil)
}

func drawInGerman(r *room) {
	defer r.Command("Emulation.setUserAgentOverride", map[string]any{"userAgent": ""})
	r.Command("Emulation.setUserAgentOverride", map[string]any{"userAgent": "test", "acceptLanguage": "de"})
	r.must(r.server.Admin().SetSemaphore(r.t.Context(), "door", reservation.Controls{OpenAt: r.server.Now().Add(48 * time.Hour), Shuffle: new(true)}))
	r.openDialogAndPage()
	r.wantDialogLikePage("ausgelost.*Maschinell")
	r.Text(dialog+":lang(de)", ".")
}

func dialogLikePage(r *room) {
	admin, ctx := r.server.Admin(), r.t.Context()
	r.must(admin.SetSemaphore(ctx, "door", reservation.Controls{
		Capacity: new(5000), Rate: "1/m", OpenAt: r.server.Now().Add(time.Hour), Message: new("<b>Floor</b> seats are gone."),
	}))
	r.enqueue(30)
	r.openDialogAndPage()
	r.wantDialogLikePage("has not started.*Opens in 0[01]:.*Start of the sale")

	r.must(admin.SetSemaphore(ctx, "door", reservation.Controls{OpenNow: true}))
	r.wantDialogLikePage(`Summer Festival.*You are in the queue.*<b>Floor</b>.*Your position 3\d.*Estimated wait about.*Reference \w{4}-`)
	r.Await(fmt.Sprintf(`document.querySelector(%q).checkVisibility()`, dialog+" progress"))
	r.Shoot("gate-dialog-waiting")

	r.must(admin.PauseSemaphore(ctx, "door"))
	r.wantDialogLikePage("paused")
	r.startOutage()
	r.wantDialogLikePage("temporarily unavailable.*Floor.*Reference")
	r.unreachable.Store(false)
	r.must(admin.CloseSemaphore(ctx, "door", "Sold out."))
	r.wantDialogLikePage("closed.*Sold out")
	r.must(admin.PurgeSemaphore(ctx, "door", reservation.Purge{}))
	r.wantDialogLikePage("no longer in the queue.*organizer removed.*Join again")
}

// wantDialogLikePage polls in both until the dialog matches, and has every line of the page. Their clocks may differ by a second.
func (r *room) wantDialogLikePage(pattern string) {
	r.t.Helper()
	r.Eval(`[document, page.contentDocument].forEach(target => target.dispatchEvent(new Event("resume")))`, nil)
	r.Text(dialog, pattern)
	r.Await(fmt.Sprintf(`page.contentDocument.body.innerText.split("\n").every(line =>
		/^\d\d:\d\d:\d\d$/.test(line) || document.querySelector(%q).innerText.includes(line))`, dialog))
}

// admissionWithoutCookie starts on an open page of the gate's site, which has issued no ticket.
func admissionWithoutCookie(r *room) {
	r.servePage("/static/app", `<script src="/.gate/gate.js"></script>`)
	r.Load(r.url + "/static/app")
	r.dropCookies.Store(true)
	r.Eval("void ticketingGate.admission().then(() => window.entered = true)", nil)
	r.Text(dialog, "Cookies are needed")
	r.dropCookies.Store(false)
	r.Click(dialog + " button")
	r.Text(dialog, "You are in the queue")
	r.Eval(fmt.Sprintf("document.querySelector(%q).close()", dialog), nil) // as a second Escape does
	r.Text(dialog+":modal", "You are in the queue")
	r.server.SetSemaphore("door", 1)
	r.Await("window.entered")
	r.wantRoom(1, 0)
}

func codeInDialog(r *room) {
	const code = "7k3m 9qxa b2cd ef45"
	enter := func(text string) {
		r.Eval(fmt.Sprintf("void (document.querySelector(%q).value = %q)", dialog+" input", text), nil)
		r.Click(dialog + " button")
	}
	r.enqueue(3)
	r.post("/buy", "member")
	r.Text(dialog+"[data-state=code]:modal label", "(?:c|C)ode")
	enter("not a listed code")
	r.Text(dialog+" [role=alert]", ".")
	r.Await(fmt.Sprintf(`document.querySelector(%q).value === "not a listed code"`, dialog+" input"))
	r.Shoot("gate-dialog-code")
	r.wantRoom(0, 3)

	enter(code)
	r.queued = true
	r.awaitTurn(position)
	r.wantInOrder("member")
	if reached := fmt.Sprint(r.shop.Requests()); strings.Contains(reached, "9qxa") {
		r.t.Errorf("the code has reached the shop: %s", reached)
	}
}
