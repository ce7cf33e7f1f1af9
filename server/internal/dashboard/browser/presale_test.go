package browser

import (
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/presale"
)

// standInGate returns a function that marks the door, and then reports a disagreement until its next call or the end of the test.
func standInGate(t *testing.T, node *fleet.Node) func(disagreement int) {
	client, err := reservation.New(node.HTTP, reservation.Options{Token: string(tokenOf(clients[0]))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(client.Close)
	var report atomic.Pointer[reservation.LoadReport]
	var reporting sync.WaitGroup
	reporting.Go(func() { // until the test ends
		for t.Context().Err() == nil {
			if r := report.Load(); r != nil {
				_, _ = client.ReportLoad(t.Context(), presale.Mark("door"), *r) // fails while a reset has deleted the mark
			}
			<-time.After(200 * time.Millisecond)
		}
	})
	t.Cleanup(reporting.Wait)
	return func(disagreement int) {
		t.Helper()
		if err := client.MarkPresale(t.Context(), "door"); err != nil {
			t.Fatal(err)
		}
		report.Store(&reservation.LoadReport{Responses: disagreement})
	}
}

func TestAPresaleIsShownAndEnded(t *testing.T) {
	node := start(t, 1).Nodes[0]
	startGate := standInGate(t, node)
	setSemaphore(t, node, "door", `{"capacity":1}`)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 800, "light")
	p.Text("#sale-state", "^Open$")
	reset := func(boxes ...string) {
		p.Eval(`document.querySelector('[name=opening]').value = '2099-01-10T10:00'`, nil)
		for _, box := range boxes {
			p.Click("#control [name=" + box + "]")
		}
		p.Click("#control [name=confirmation]")
		p.press("door" + keyEnter)
		p.awaitClosed()
	}

	startGate(presale.LacksCodes)
	p.Text("#state", "^NO CODES$")
	p.Text("#why", "give it the codes, or tick Public")
	p.Text("#sale-state", "^Open · presale$")
	wantMetrics(t, node, map[string]float64{"semaphore_lacks_codes": 1, "semaphores": 1})
	p.open("[data-control=opening]")
	p.Click("#control [name=public]")
	p.Shoot("sale-presale")
	p.Click("#control [name=token]")
	p.press(adminToken + keyEnter)
	p.Text("#sale-state", "^Open · public$")
	p.Text("#marks", "Made door public")
	wantMetrics(t, node, map[string]float64{"semaphore_lacks_codes": 0})

	startGate(presale.StrayCodes)
	p.Text("#state", "^STRAY CODES$")
	p.open("[data-control=reset]")
	p.Text("#control .warning", "can then make it a presale again")
	reset()
	p.Text("#sale-state", "^Not open · opens ")

	startGate(presale.LacksCodes)
	p.Text("#sale-state", "^Not open · presale · ")
	p.open("[data-control=reset]")
	p.Text("#control .warning", "^It stays a presale")
	reset("public")
	p.Text("#sale-state", "^Not open · public · ")
	p.silent()
}

func TestDialogsCountAnUnclaimedOfferAsWaiting(t *testing.T) {
	node := start(t, 1).Nodes[0]
	const buyer = `{"semaphore":"door","lease_seconds":600,"idle_seconds":600,"claim_seconds":600}`
	setSemaphore(t, node, "door", `{"capacity":1}`)
	reserve(t, node, "inside?wait=30", buyer, http.StatusOK)
	reserve(t, node, "offered", buyer, http.StatusAccepted)
	reserve(t, node, "waiting", buyer, http.StatusAccepted)
	setSemaphore(t, node, "door", `{"capacity":2}`)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Text("#sale-inside + dd", "^1 not yet claimed$")
	if _, err := node.Semaphore(http.MethodPost, "door/pause", ""); err != nil {
		t.Fatal(err)
	}
	p.Text("#sale-state", "^Paused$")

	p.open("[data-control=reset]")
	p.Text("#control .effect", "removes 2 waiting and 1 inside")
	p.press(keyEscape)
	p.open("[data-control=opening]")
	p.Eval(`(input => { input.value = '2099-01-10T10:00'; input.dispatchEvent(new Event('input', {bubbles: true})) })(document.querySelector('[name=opening]'))`, nil)
	p.Text("#control .warning", "with 2 waiting and 1 inside")
}
