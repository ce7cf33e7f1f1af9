package browser

import (
	"fmt"
	"net/http"
	"regexp"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// shootAtAllWidths checks that nothing is cut off on a phone, in a narrow window and in a wide one.
func (p *page) shootAtAllWidths(name string) {
	p.t.Helper()
	for _, width := range []int{390, 920, 1300} {
		p.Look(width, 844, "light")
		p.fits()
		p.Await("[...document.querySelectorAll('#keys button')].every(key => key.scrollWidth <= key.clientWidth)")
		p.Shoot(fmt.Sprint(name, "-", width))
	}
}

// startOpen starts a node without client tokens, so that its clients have no names.
func startOpen(t *testing.T, env ...string) *daemon.Process {
	t.Helper()
	slow.Test(t) // starts a server for a browser
	bin, err := server()
	if err != nil {
		t.Fatal(err)
	}
	node, err := daemon.StartProduct(daemon.Options{Bin: bin, Env: env})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Kill)
	return node
}

// queueFor sends acquires of a key that never renew. The first holds the key, if it is free.
func queueFor(t *testing.T, node *daemon.Process, key string, acquires int) {
	t.Helper()
	c, err := frames.Open(node.Addr, "", nil, patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	for owner := range uint64(acquires) {
		if _, err := c.Write(frames.AppendAcquire(nil, leaseLong, leaseLong, owner, []byte(key))); err != nil {
			t.Fatal(err)
		}
	}
}

// startJob holds a key until the test ends, and renews its lease every second.
func startJob(t *testing.T, node *daemon.Process, key string) {
	t.Helper()
	broker, err := client.Open(node.Addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = broker.Close() })
	_, err = broker.Acquire(t.Context(), key, client.Lease(75*time.Second), client.Work(72*time.Second), client.KeepAlive())
	if err != nil {
		t.Fatal(err)
	}
}

func TestARenewingJobIsNotStalled(t *testing.T) {
	node := startOpen(t, "STUCK_AFTER=3")
	startJob(t, node, "nightly-job")
	queueFor(t, node, "nightly-job", 1)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1300, 844, "light")
	p.Text("#trouble", `^Renewing: nightly-job held ([7-9]|\d\d)[\d.]*\ss$`) // long enough for STALLED
	p.Text("#state", "^QUEUEING$")
	p.Text("#keys", `^nightly-job\s+1\s+unnamed\s`)
	p.Text("#keys .lease", `^1\smin$`)
	p.Await("!document.querySelector('.loud, .stuck, .alert')")
	p.Text("#held", "^1$")
	p.Text("#all-counts", `^free 0\s+held, no queue 0\s+with a queue 1\s*$`)
	p.shootAtAllWidths("renewing")
	p.Click("#trouble")
	p.Text("#panel", `Holder\sunnamed.*left, renewing`)
	p.Shoot("renewing-panel")
	p.press(keyEscape)

	queueFor(t, node, "seat-12", 2)
	p.Text("#trouble", `^Stuck: seat-12 held [\d.]+\ss$`)
	p.Text("#state", "^STALLED$")
	p.Text("#keys .stuck", "^seat-12")
	p.Await("document.querySelectorAll('.stuck').length === 1")
	p.shootAtAllWidths("stuck")
}

func TestAShortHoldIsNotStalled(t *testing.T) {
	node := startOpen(t, "STUCK_AFTER=200")
	queueFor(t, node, "seat-12", 2)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Text("#oldest", `^([7-9]|\d\d)`) // long enough for STALLED
	p.Text("#state", "^QUEUEING$")
	p.Text("#why", "^1 waiting for a held key$")
	p.Await("document.querySelector('#trouble').hidden")
}

func TestWaitersWhoAreAllAway(t *testing.T) {
	node := start(t, 1).Nodes[0]
	const buyer = `{"semaphore":"door","claim_seconds":1,"idle_seconds":1200}`
	setSemaphore(t, node, "door", `{"capacity":0}`)
	for i := range 3 {
		reserve(t, node, fmt.Sprint("buyer-", i), buyer, http.StatusAccepted)
	}
	setSemaphore(t, node, "door", `{"capacity":3}`)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Text("#sale-waiting + dd", "^3 of them away$")
	p.Text("#sale-waiting", "^3$")
	p.Text("#buyers-note", `^Nobody is in line\. 3 waiting buyers are listed under Away\.$`)
	p.Text("#funnel", `3 of 3 offers missed.*Dropped for misses\s0\s.*keeps their place`)
	p.shootAtAllWidths("away")
	p.Click("[data-part=away]")
	p.Text("#buyers tbody", "^buyer-0.*buyer-2")
}

func TestDestructiveControlsStandOut(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":1}`)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Text("#sale-name", "^door$")
	var colored string
	p.Eval(`[...document.querySelectorAll('#controls button')]
		.filter(button => getComputedStyle(button).color !== getComputedStyle(document.body).color)
		.map(button => button.innerText).join()`, &colored)
	if colored != "Purge,Reset,Delete" {
		t.Errorf("the colored controls are %q", colored)
	}
}

func TestVersionAndRunbook(t *testing.T) {
	p := openPage(t, "http://"+start(t, 1).Nodes[0].Admin+"/")
	version, _ := settings.Version()
	p.Text("#about", "^Ticketing "+regexp.QuoteMeta(version)+`\S*\s+Runbook$`)
	p.Await("document.querySelector('#about a').href.endsWith('/docs/RUNBOOK.md')")
}
