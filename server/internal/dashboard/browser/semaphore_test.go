package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func setSemaphore(t *testing.T, n *fleet.Node, name, controls string) {
	t.Helper()
	if _, err := n.Semaphore(http.MethodPatch, strings.ReplaceAll(url.PathEscape(name), ".", "%2E"), controls); err != nil {
		t.Fatal(err)
	}
}

func reserve(t *testing.T, n *fleet.Node, id, body string, want int) {
	t.Helper()
	request(t, n, clients[0], http.MethodPut, id, body, want)
}

// request calls the client API. path follows /v1/reservations/.
func request(t *testing.T, n *fleet.Node, client, method, path, body string, want int) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), method, "http://"+n.HTTP+"/v1/reservations/"+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+string(tokenOf(client)))
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); err != nil || response.StatusCode != want {
		t.Fatalf("reservation %s: %s, %s, %v; want %d", path, response.Status, text, err, want)
	}
}

func wantMetrics(t *testing.T, n *fleet.Node, want map[string]float64) {
	t.Helper()
	metrics, err := (&daemon.Process{Admin: n.Admin}).Metrics()
	if err != nil {
		t.Fatal(err)
	}
	for name, value := range want {
		if got, err := metrics.Get("ticketing_" + name); err != nil || got != value {
			t.Errorf("%s is %v, %v; want %v", name, got, err, value)
		}
	}
}

// awaitClosed waits until the dialog of a control has closed. A refresh may show its change before that.
func (p *page) awaitClosed() {
	p.t.Helper()
	p.Await("!document.querySelector('#control').open")
}

// open opens the dialog of a control.
func (p *page) open(button string) {
	p.t.Helper()
	p.awaitClosed()
	p.Click(button)
	p.Await("document.querySelector('#control').open")
}

// control opens a dialog, types into it, and submits it.
func (p *page) control(name, keys string) {
	p.t.Helper()
	p.open("[data-control=" + name + "]")
	if keys != "" {
		p.press(keys)
	}
	p.Click("#control .send")
}

// awaitRefresh returns once the page has drawn a later second.
func (p *page) awaitRefresh() {
	p.t.Helper()
	p.Eval("document.querySelector('#sale-name').textContent = ''", nil)
	p.Text("#sale-name", ".")
}

func TestSemaphoreControlsThroughAFollower(t *testing.T) {
	f := start(t, 3, "MAX_RESERVATIONS=10", "ELECTION_MS=5000") // no request may fail while the browser loads the machine
	node := f.Nodes[(leaderOf(t, f).Slot+1)%3]
	const buyer = `{"semaphore":"door","lease_seconds":600}`
	p := openPage(t, "http://"+node.Admin+"/")
	p.Command("Emulation.setTimezoneOverride", map[string]any{"timezoneId": "Asia/Tokyo"})
	p.Ask("/refresh", map[string]any{}, nil)
	p.Look(1280, 800, "light")
	p.Text("#state", "^IDLE$")

	p.open("#create")
	p.press("door" + keyTab + "1" + keyTab + "50/s")
	p.Click("#control [name=token]")
	p.press("wrong" + keyEnter)
	p.Text("#control .said", "^Not changed: .*token")
	p.keepsFailing("403") // reads in flight have the wrong token too
	p.awaitRefresh()      // which must leave the form alone
	p.Shoot("sale-create")
	p.press(adminToken + keyEnter)
	p.Text("#sale-admissions + dd", "^limit 50/s$")
	p.open("#create")
	p.press("door" + keyTab + "9" + keyEnter)
	p.Text("#control .said", "^Not changed: door already exists$")
	p.press(keyEscape)

	reserve(t, node, "inside?wait=30", buyer, http.StatusOK)
	reserve(t, node, "next", buyer, http.StatusAccepted)
	p.Text("#sale-waiting", "^1$")
	p.Text("#sale-inside", `^1\sof 1$`)
	p.Await("document.querySelector('#numbers').offsetParent === null")
	wantMetrics(t, leaderOf(t, f), map[string]float64{"reservations_created_total": 2, "reservation_budget_ratio": 0.2})
	p.control("pause", "")
	p.Text("#state", "^PAUSED$")
	setSemaphore(t, node, "door", `{"decision":"<b>a new opening"}`)
	p.Text("#state", "^UNDECIDED$")
	p.Text("#why", "^door: paused, and waits for a decision: <b>a new opening$")
	p.awaitRefresh()
	p.control("rate", "600/m")
	p.Text("#sale-admissions + dd", "^limit 600/m$")
	p.open("[data-control=resume]")
	p.Text("#control .warning", "^This sale waits for a decision: <b>a new opening")
	p.Click("#control .send")
	p.Text("#sale-state", "^Open$")

	p.postponeAndReopen()

	p.Look(390, 844, "dark")
	p.control("close", "<b>sold out")
	p.Text("#sale-state", "^Closed: <b>sold out$")
	p.Text("#state", "^CLOSED$")
	reserve(t, node, "late", buyer, http.StatusGone)
	p.Text("#marks", "Closed door: <b>sold out")
	p.control("capacity", "2")
	p.Text("#sale-inside", `^1\sof 2$`)
	p.fits()

	p.control("purge", "dor")
	p.Text("#control .said", "does not match")
	p.press(keyEscape)
	p.control("purge", "door")
	p.Text("#sale-waiting", "^0$")
	p.Text("#sale-inside", `^1\sof 2$`)
	p.control("purge", "door"+keyTab+" ")
	p.Text("#sale-inside", `^0\sof 2$`)
	p.control("delete", "")
	p.Text("#sale-name", "^No waiting room$")
	p.awaitClosed()
	p.Ask("/url", map[string]any{"url": "about:blank"}, nil)
	p.silentBut("404") // a list of buyers may have crossed the deletion
}

// postponeAndReopen changes the opening of a running sale, from Tokyo.
func (p *page) postponeAndReopen() {
	p.open("[data-control=opening]")
	p.Eval(`(input => { input.value = '2099-01-10T10:00'; input.dispatchEvent(new Event('input', {bubbles: true})) })(document.querySelector('[name=opening]'))`, nil)
	p.Text("#control", `Opens .*10:00 GMT\+9 \(in .*1 waiting and 1 inside. Admission stops`)
	p.Shoot("sale-opening")
	p.Click("#control .send")
	p.Text("#state", "^NOT OPEN$")
	p.Text("#sale-warning", "^door: .")
	p.Eval("void fetch('semaphores/door').then(response => response.json()).then(door => { window.door = door })", nil)
	p.Await("window.door?.open_at === '2099-01-10T01:00:00Z'")
	p.open("[data-control=opening]")
	p.Click("#control [name=now]")
	p.Click("#control .send")
	p.Text("#sale-state", "^Open$")
}

func TestResetAfterARehearsal(t *testing.T) {
	node := start(t, 1).Nodes[0]
	const buyer = `{"semaphore":"door","lease_seconds":600}`
	setSemaphore(t, node, "door", `{"capacity":1}`)
	reserve(t, node, "inside?wait=30", buyer, http.StatusOK)
	reserve(t, node, "7K3M-9QXA-B2CD", buyer, http.StatusAccepted)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 800, "light")
	p.Text("#sale-inside", `^1\sof 1$`)
	p.Text("#keys-note", "^No active keys$")
	p.Await("document.querySelector('#hottest').offsetParent === null && document.querySelector('#all').offsetParent === null")
	p.fits()
	p.Shoot("sale-without-keys")
	p.Click("#buyer-id")
	p.press("7k3m9qxab2cd" + keyEnter)
	p.Text("#buyer li", "door")
	p.press(keyEscape)

	p.open("[data-control=reset]")
	p.Text("#control .effect", "removes 1 waiting and 1 inside")
	p.Click("#control [name=confirmation]")
	p.press("door" + keyTab + keyTab + adminToken + keyEnter)
	p.Text("#control .said", "^Not changed: enter an opening in the future$")
	p.Eval(`document.querySelector('[name=opening]').value = '2099-01-10T10:00'`, nil)
	p.Click("#control [name=shuffle]")
	p.Click("#control [name=token]")
	p.Shoot("sale-reset")
	p.Click("#control .send")
	p.Text("#sale-state", "^Not open · opens .* · shuffled$")
	p.Text("#sale-waiting", "^0$")
	p.Text("#sale-inside", `^0\sof 1$`)
	p.Text("#marks", "Reset door")

	reserve(t, node, "cart", `{"keys":["seat#1"],"lease_seconds":600}`, http.StatusOK)
	p.Text("#keys", "^seat#1")
	p.Text("#all-counts", `free 0\s+held, no queue 1\s`)
}

func TestTheWaitOfAnOpeningIsExplained(t *testing.T) {
	slow.Test(t)
	node := start(t, 1).Nodes[0]
	p := openPage(t, "http://"+node.Admin+"/")
	setSemaphore(t, node, "door", `{"capacity":500,"open_at":"+1h"}`)
	for i := range 4001 {
		reserve(t, node, fmt.Sprint("buyer-", i), `{"semaphore":"door","claim_seconds":300}`, http.StatusAccepted)
	}
	setSemaphore(t, node, "door", `{"open_at":"now"}`)
	p.Text("#state", "^OPENING$")
	p.Text("#why", `^door: waiting up to \d+ s for the first buyers`)
}

func TestChoiceAmongSemaphores(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":0}`)
	setSemaphore(t, node, "<i>"+strings.Repeat("x", 117), `{"capacity":5,"open_at":"+90m","shuffle":true}`)
	setSemaphore(t, node, "..", `{"capacity":5}`)
	reserve(t, node, "buyer", `{"semaphore":"door"}`, http.StatusAccepted)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(390, 844, "light")
	p.Text("#sale-name", "^door$")
	p.Text("#state", "^QUEUEING$")

	p.Text("#buyers tbody", "^buyer") // the list of semaphores moves until the buyers above it are loaded
	p.Click("#semaphores li:nth-child(2) button")
	p.Text("#sale-title", `^<i>x{117}.*Not open · opens .*\(in 1\sh \d+\smin\) · shuffled$`)
	p.Text("#buyers-note", "^Nobody is waiting")
	p.fits()
	p.Shoot("sale-long-name")
	p.Click("#semaphores li button")
	p.Text("#sale-name", `^\.\.$`)
	p.control("pause", adminToken)
	p.Text("#semaphores li", `^\.\.\spaused`)

	p.awaitClosed()
	p.Click("#semaphores input")
	p.press("do")
	p.Text("#semaphores header p", "^1 of 3$")
	p.Ask("/refresh", map[string]any{}, nil)
	p.Text("#sale-name", `^\.\.$`)
}

func TestAReservationIsNotStuck(t *testing.T) {
	node := start(t, 1, "STUCK_AFTER=1").Nodes[0]
	reserve(t, node, "cart", `{"keys":["seat"],"lease_seconds":600}`, http.StatusOK)
	reserve(t, node, "next", `{"keys":["seat"],"queue":true}`, http.StatusAccepted)
	waiter, _ := hang(t, node.Addr)
	if _, err := waiter.Write(frames.AppendAcquire(nil, leaseLong, leaseLong, 7, []byte("seat"))); err != nil {
		t.Fatal(err)
	}
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 800, "light")
	p.Text("#keys tr:first-child", fmt.Sprintf(`^seat\s+2\s+%s\s+reservation cart\s`, clients[0]))
	p.Text("#keys tr:first-child .held", `^([7-9]|\d\d)|min`) // long enough for STALLED too
	p.Text("#state", "^QUEUEING$")
	p.Await("document.querySelector('#trouble').hidden && !document.querySelector('.stuck')")
	wantMetrics(t, node, map[string]float64{"waiters": 1, "longest_hold_seconds": 0, "oldest_wait_seconds": 0})

	p.Click("#keys tr:first-child button")
	p.Text("#panel .reservation", "^cart$")
	p.Click("#panel .look-up")
	p.Text("#buyer h2", "^cart$")
	p.Text("#buyer li", "seat")
}
