package browser

import (
	"fmt"
	"net/http"
	"net/url"
	"testing"
)

// search looks an ID up by keyboard.
func (p *page) search(id string) {
	p.t.Helper()
	p.Await("!document.querySelector('dialog[open]')")
	p.Eval("document.activeElement.blur()", nil)
	p.press("/" + id)
	p.awaitRefresh() // which must leave the input alone
	p.press(keyEnter)
}

func TestTraceAndMoveBuyers(t *testing.T) {
	node := start(t, 1).Nodes[0]
	const (
		buyer = `{"semaphore":"door","lease_seconds":1200,"idle_seconds":1200,"claim_seconds":600}`
		odd   = `<img>&"'?#%2F\`
	)
	setSemaphore(t, node, "door", `{"capacity":1}`)
	reserve(t, node, "inside?wait=30", buyer, http.StatusOK)
	for i := range 20 {
		reserve(t, node, fmt.Sprint("user:", i), buyer, http.StatusAccepted)
	}
	reserve(t, node, url.PathEscape(odd), buyer, http.StatusAccepted)
	request(t, node, clients[1], http.MethodPut, url.PathEscape(odd), buyer, http.StatusAccepted)
	request(t, node, clients[0], http.MethodDelete, "user:0", "", http.StatusNoContent)

	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 800, "light")
	p.Text("#funnel dl", `Arrived\s23\sAdmitted\s1\sIn line or offered\s21\sAway\s0\sLeft\s1\s`)
	p.Text("#buyers tbody", `^user:1\s.*user:15\s[^:]*$`)
	p.Click("#next")
	p.Text("#buyers tbody", `^user:16\s.*<img>&`)
	p.Click("#previous")
	p.Text("#buyers tbody", `^user:1\s`)
	p.Click("[data-part=inside]")
	p.Text("#buyers tbody", `^inside\s+`+clients[0]+`\s+inside[^:]*$`)
	p.fits()

	p.search("user:0")
	p.Text("#buyer", `ended, released by the buyer.*Ended\s[\d:]{8} \(.* ago\), before it was admitted`)
	p.press(keyEscape)
	p.search("nobody")
	p.Text("#buyer .note", "^No reservation has exactly this ID")
	p.press(keyEscape)

	p.search(odd)
	p.Await(fmt.Sprintf("document.querySelector('#buyer-title').textContent === %q && !document.querySelector('img')", odd))
	p.Text("#buyer", `2 clients.*`+clients[0]+`.*Position\s\d+.*Last poll\s[\d:]{8}.*`+clients[1])
	p.Shoot("sale-buyer")
	p.press(keyTab + keyTab + keyTab + keyEnter) // Promote and Remove of the first client, then Promote of the second
	p.Text("#control h2", "^Promote <img>.* of "+clients[1]+"$")
	p.press("called us" + keyTab + adminToken + keyEnter)
	p.Text("#buyer li:last-child", `^State\spromoted.*Position\s1\s`)
	p.Text("#buyer li", `^State\swaiting`)
	p.awaitClosed()
	p.Click("#buyer .cancel")

	p.Look(390, 844, "dark")
	p.Click("#buyers tbody button")
	p.Text("#buyer", `^inside.*Time left`)
	p.open("#buyer .remove")
	p.press("a bot")
	p.Click("#control .send")
	p.Text("#buyer", "ended, removed by an operator.*after it was admitted")
	p.fits()
	p.Shoot("sale-buyer-phone")
	request(t, node, clients[1], http.MethodPost, url.PathEscape(odd)+"/wait?wait=30", "", http.StatusOK)
}
