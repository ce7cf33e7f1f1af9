package browser

import (
	"fmt"
	"net/http"
	"testing"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// showsWhole waits until nothing that the selector matches is cut off.
func (p *page) showsWhole(selector string) {
	p.t.Helper()
	p.Await(fmt.Sprintf("[...document.querySelectorAll(%q)].every(e => e.scrollWidth <= e.clientWidth + 1)", selector))
}

func TestCartsThatWaitAreShown(t *testing.T) {
	const holding, waiting = "0b9c7a52-6f1e-4d83-9a41-7c2e5d8f1b36", "5e2d1c08-93ab-47f6-8c15-d4a7b90e6f23"
	node := start(t, 1, "STUCK_AFTER=1").Nodes[0]
	reserve(t, node, holding, `{"keys":["seat-1"],"lease_seconds":600}`, http.StatusOK)
	dead, _ := hang(t, node.Addr)
	reserve(t, node, waiting, `{"keys":["`+stuckKey+`","seat-9"],"queue":true}`, http.StatusAccepted)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 800, "light")
	p.Text("#trouble", "^Stuck: "+stuckKey)
	p.Text("#keys .stuck", "^"+stuckKey)
	p.Text("#state", "^STALLED$")
	p.Text("#keys [data-key=seat-1]", holding)
	p.fits()

	p.Click("#prefix")
	p.press("seat-9 " + keyEnter)
	p.Text("#panel", `^seat-9\s.*none, kept for.*Waiters\s+1\s+\S+\s+reservation `+waiting)
	p.Text("#keys", `^seat-9\s+1\s+none`)
	p.Eval("document.querySelector('#prefix').value = ''", nil)

	if _, err := dead.Write(frames.AppendAcquire(nil, leaseLong, leaseLong, 7, stuckKey)); err != nil {
		t.Fatal(err)
	}
	p.Text("#why", "^2 waiting")
	p.Text("#waiting", "^2$")
	p.Click("#trouble")
	p.Text("#panel ol:last-child", `^1\s.*`+waiting+`.*\s2\s+\S+\s+127.0.0.1`)
	p.Shoot("waiting-cart")
	p.press(keyEscape)

	setSemaphore(t, node, "door", `{"capacity":1,"message":"Standing tickets are sold out, and only a few seats in the gallery are left"}`)
	p.Text("#marks", "gallery")
	p.Look(390, 1900, "light")
	p.fits()
	p.showsWhole("#why, #marks li")
	p.Shoot("waiting-cart-phone")
}

func TestQueuesOfCartsAreCountedBesideASale(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":1}`)
	for i := range 25 { // more than the table of keys lists
		cart := fmt.Sprintf(`{"keys":["seat-%d"],"lease_seconds":600,"queue":true}`, i)
		reserve(t, node, fmt.Sprint("holding-", i), cart, http.StatusOK)
		reserve(t, node, fmt.Sprint("waiting-", i), cart, http.StatusAccepted)
	}
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 1700, "light")
	p.Text("#sale-name", "^door$")
	p.Text("#all-counts", `held, no queue, at most\s5\s+with a queue, at least\s20`)
	p.awaitRefresh()
	p.Await("document.querySelector('#numbers').offsetParent")
	p.Text("#waiting", "^25$")
	p.Text("#held", "^25$")
	p.fits()
	p.Shoot("carts-beside-a-sale")
}

func TestAStuckKeyIsFoundBehindJobsAndCrowds(t *testing.T) {
	node := startOpen(t, "STUCK_AFTER=3")
	for i := range 21 {
		job := fmt.Sprint("job-", i)
		startJob(t, node, job)
		queueFor(t, node, job, 2)
	}
	queueFor(t, node, "seat-12", 2)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Text("#keys tr.stuck:first-child", "^seat-12")
	p.Text("#keys-count", "^20 of 22$")
}

// A browser opens six connections to a node, and each window needs two streams.
func TestManyWindowsShareTheirStreams(t *testing.T) {
	node := start(t, 1).Nodes[0]
	p := openPage(t, "http://"+node.Admin+"/")
	p.Text("#state", "^IDLE$")
	p.Eval("void (window.others = [1, 2, 3].map(n => open(location.href, `window-${n}`, 'popup')))", nil)
	allShow := func(held int) {
		p.Await(fmt.Sprintf(`[window, ...others].every(({document}) => !document.hidden &&
			document.querySelector('#held')?.innerText === '%d' && document.querySelector('#keys').rows.length === %[1]d &&
			document.querySelector('#all-counts .level-1 b')?.innerText === '%[1]d')`, held))
	}
	holder, _ := hang(t, node.Addr)
	allShow(1)
	awaitStreams(t, node, 2)

	p.Eval("others.splice(0).forEach(other => other.close())", nil)
	if _, err := holder.AcquireKey([]byte("seat"), leaseLong, patience); err != nil {
		t.Fatal(err)
	}
	allShow(2)
}

func TestTheShareOfRefusedCarts(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":1}`)
	p := openDoor(t, "http://"+node.Admin)
	reserve(t, node, "buyer?wait=30", `{"semaphore":"door","lease_seconds":600}`, http.StatusOK)
	p.Text("#sale-inside", `^1\sof 1$`)
	p.Await("document.querySelector('#carts').hidden")
	reserve(t, node, "winner", `{"keys":["seat-1"],"lease_seconds":600}`, http.StatusOK)
	for i := range 3 {
		reserve(t, node, fmt.Sprint("loser-", i), `{"keys":["seat-1"],"lease_seconds":600}`, http.StatusConflict)
	}
	p.Text("#carts", `^Carts refused 75 % \(3 of 4 in 1 min\)$`)
	p.shootAtAllWidths("refused-carts")
}
