package browser

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// colleague changes a semaphore while the page is not looking.
func colleague(t *testing.T, n *fleet.Node, method, path, body string) {
	t.Helper()
	if _, err := n.Semaphore(method, path, body); err != nil {
		t.Error(err)
	}
}

func TestADialogOverwritesNothingUnseen(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":8,"message":"Few seats left"}`)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 800, "light")
	p.keepsFailing("412", "404")
	p.Text("#sale-posted", "Few seats left")

	p.open("[data-control=pause]")
	setSemaphore(t, node, "door", `{"rate":"5/s"}`)
	p.press(adminToken + keyEnter)
	p.Text("#sale-state", "^Paused$")

	p.open("[data-control=resume]")
	colleague(t, node, http.MethodPost, "door/close", `{"reason":"sold out"}`)
	p.Click("#control .send")
	p.Text("#control .said", "^door has changed, so this was not applied. Now: closed .“sold out”., capacity 8, rate 5/s.$")
	p.Text("#sale-state", "^Closed: sold out$")
	p.Text("#sale-posted", "^$")
	p.Shoot("outdated")
	p.Click("#control [name=anyway]")
	p.Click("#control .send")
	p.Text("#sale-state", "^Open$")

	p.open("[data-control=capacity]")
	colleague(t, node, http.MethodDelete, "door", "")
	p.Text("#sale-missing", "door")
	p.Click("#control .send")
	p.Text("#control .said", "^Not changed: .*no such semaphore")
}

// lossyPath leads to a node. A function in lose makes it lose the response to the next change, and runs before the page can notice.
func lossyPath(t *testing.T, node *fleet.Node) (address string, lose chan<- func()) {
	t.Helper()
	next := make(chan func(), 1) // the test arms it before it clicks
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node.Admin})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet || len(next) == 0 {
			proxy.ServeHTTP(w, r)
			return
		}
		proxy.ServeHTTP(httptest.NewRecorder(), r)
		(<-next)()
		w.WriteHeader(http.StatusBadGateway)
	}))
	t.Cleanup(front.Close)
	return front.URL, next
}

func TestADialogFindsOutWhatBecameOfItsChange(t *testing.T) {
	node := start(t, 1).Nodes[0]
	address, lose := lossyPath(t, node)
	p := openPage(t, address+"/")
	p.Look(1280, 800, "light")
	p.keepsFailing("502", "412", "409")
	p.Text("#sale-name", "^No waiting room$")

	lose <- func() { colleague(t, node, http.MethodPatch, "door", `{"capacity":2,"open_at":"+2h"}`) }
	p.open("#create")
	p.press("door" + keyTab + "1")
	p.Click("#control [name=token]")
	p.press(adminToken + keyEnter)
	p.awaitClosed()
	p.Text("#sale-inside", `^0\sof 2$`)

	reserve(t, node, "rehearsal", `{"semaphore":"door"}`, http.StatusAccepted)
	p.Text("#sale-waiting", "^1$")
	applied, joined := make(chan struct{}), make(chan struct{})
	lose <- func() {
		close(applied)
		select {
		case <-joined:
		case <-t.Context().Done():
		}
	}
	p.open("[data-control=reset]")
	p.Click("#control [name=confirmation]")
	p.press("door" + keyEnter)
	p.Text("#marks", "Reset door")
	<-applied
	for i := range 25 {
		reserve(t, node, fmt.Sprint("buyer-", i), `{"semaphore":"door"}`, http.StatusAccepted)
	}
	close(joined)
	p.awaitClosed()
	if door, err := node.Semaphore(http.MethodGet, "door", ""); err != nil || door.Waiting != 25 {
		t.Errorf("%d buyers are left, %v", door.Waiting, err)
	}

	reserve(t, node, "cart", `{"keys":["a","b","c"],"lease_seconds":600}`, http.StatusOK)
	p.Text("#keys", "^a")
	p.Click("#keys button")
	p.Text("#panel", `Held with\sb, c`)
	p.Click("#panel .release")
	p.Text("#panel .warning", "^This also releases b, c.$")
	p.Shoot("release-of-a-cart")
	lose <- func() {}
	p.press("a" + keyTab + "stuck" + keyEnter)
	p.Text("#panel .said", "^Released: .*also for b, c.$")
	p.Text("#marks", "Released a, b, c: stuck")
}

// repeatingPath leads to a node, and sends each change twice, as a browser does when a reused connection breaks before the response.
func repeatingPath(t *testing.T, node *fleet.Node) string {
	t.Helper()
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node.Admin})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method != http.MethodGet {
			body, err := io.ReadAll(r.Body)
			if err != nil {
				t.Error(err)
			}
			first := r.Clone(r.Context())
			first.Body = io.NopCloser(bytes.NewReader(body))
			proxy.ServeHTTP(httptest.NewRecorder(), first)
			r.Body = io.NopCloser(bytes.NewReader(body))
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	return front.URL
}

func TestAnUnnoticedRepeatIsNotReportedAsAFailure(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":1,"open_at":"+2h"}`)
	reserve(t, node, "cart", `{"keys":["a"],"lease_seconds":600}`, http.StatusOK)
	p := openPage(t, repeatingPath(t, node)+"/")
	p.Look(1280, 800, "light")
	p.keepsFailing("412", "409", "404")
	p.Text("#sale-name", "^door$")

	p.open("[data-control=reset]")
	p.Click("#control [name=confirmation]")
	p.press("door")
	p.Click("#control [name=token]")
	p.press(adminToken + keyEnter)
	p.Text("#control .said", "^door has changed, and this has already been applied, by you or somebody else. Now: not open")
	p.Click("#control .cancel")

	p.Text("#keys", "^a")
	p.Click("#keys button")
	p.Await("document.querySelector('#panel .token b')?.getClientRects().length === 1")
	p.Click("#panel .release")
	p.press("a" + keyTab + "stuck" + keyEnter)
	p.Text("#panel .said", "no longer holds the key. No later holder was released.$")
	p.Await(`(keys => { // under the pointer, the row stays
		keys.dispatchEvent(new PointerEvent('pointermove', {bubbles: true}))
		return !keys.textContent.includes('cart')
	})(document.querySelector('#keys'))`)

	p.open("[data-control=delete]")
	p.Click("#control .send")
	p.awaitClosed()
	p.Text("#sale-missing", "door")
}

func TestThePageStaysWithItsSale(t *testing.T) {
	node := start(t, 1).Nodes[0]
	for name, buyers := range map[string]int{"door": 2, "gala": 1} {
		setSemaphore(t, node, name, `{"capacity":0}`)
		for i := range buyers {
			reserve(t, node, fmt.Sprint(name, i), fmt.Sprintf(`{"semaphore":%q}`, name), http.StatusAccepted)
		}
	}
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 800, "light")
	p.Text("#sale-name", "^door$")
	colleague(t, node, http.MethodPost, "door/reset", `{"open_at":"+2h"}`)
	p.Text("#sale-waiting", "^0$")
	p.awaitRefresh()
	p.Text("#sale-name", "^door$")

	p.Eval("location.hash = 'sale=dor'", nil)
	p.Text("#sale-name", "^No such sale$")
	p.Text("#sale-missing", "“dor”")
	p.Await("document.querySelector('#controls').offsetParent === null")
	p.Shoot("no-such-sale")
	p.Click("#semaphores li:nth-child(2) button")
	p.Text("#sale-name", "^gala$")

	p.Eval(`void import('./chart.js').then(({Chart}) => {
		const draw = Chart.prototype.draw
		Chart.prototype.draw = function (data) { window.marks = data.marks.map(mark => mark.text); return draw.call(this, data) }
	})`, nil)
	colleague(t, node, http.MethodPost, "gala/pause", "")
	p.Await("window.marks?.join() === 'Paused gala'") // the sale's charts are drawn last

	p.open("[data-control=opening]")
	p.Eval(`document.querySelector('[name=opening]').value = '2099-01-10T10:00'`, nil)
	p.Click("#control [name=token]")
	p.press(adminToken + keyEnter)
	p.Text("#sale-warning", "^gala: this sale was running")
	p.Text("#marks", `Set gala: opening .*2099.* 10:00 `)
	p.Click("#semaphores li button")
	p.Text("#sale-name", "^door$")
	p.Text("#sale-warning", "^$")
	p.Click("#semaphores li:nth-child(2) button")
	p.Text("#sale-warning", "^gala: ")
	setSemaphore(t, node, "gala", `{"open_at":"now"}`)
	p.Text("#sale-warning", "^$")
}

func TestMembersAreUnknownWithoutALeader(t *testing.T) {
	f := start(t, 3)
	leader := leaderOf(t, f)
	survivor, other := f.Nodes[(leader.Slot+1)%3], f.Nodes[(leader.Slot+2)%3]
	setSemaphore(t, leader, "door", `{"capacity":1}`)
	p := openPage(t, "http://"+survivor.Admin+"/")
	p.Look(1280, 800, "light")
	p.Text("#members .leads", "leader")
	p.keepsFailing("ERR_", "503")
	other.Kill()
	leader.Kill()
	p.Text("#state", "^NO LEADER$")
	p.Ask("/refresh", map[string]any{}, nil)
	p.Text("#sale-name", "^Sale unknown$")
	p.Await("document.querySelectorAll('#members .unknown').length === 2")
	p.Shoot("no-leader")
	survivor.Kill()
	p.Await("document.querySelectorAll('#members .unknown').length === 3")
}

func TestAnAdminTokenInAnyScript(t *testing.T) {
	const token = "пароль-für-die-Kasse"
	node := startOpen(t, "ADMIN_TOKEN="+token)
	p := openPageWith(t, "http://"+node.Admin+"/", token)
	p.Text("#state", "^IDLE$")
	p.open("#create")
	p.press("door" + keyTab + "1")
	p.Eval(fmt.Sprintf("document.querySelector('#control [name=token]').value = %q", token), nil)
	p.Click("#control .send")
	p.Text("#sale-name", "^door$")
}
