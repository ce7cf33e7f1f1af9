package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/fleet"
	"github.com/ticketing-go/ticketing/bench/frames"
)

func setSemaphore(t *testing.T, n *fleet.Node, name, controls string) {
	t.Helper()
	if _, err := n.Semaphore(http.MethodPatch, strings.ReplaceAll(url.PathEscape(name), ".", "%2E"), controls); err != nil {
		t.Fatal(err)
	}
}

func reserve(t *testing.T, n *fleet.Node, id, body string, want int) {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "http://"+n.HTTP+"/v1/reservations/"+id, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+string(tokenOf(clients[0])))
	r.Header.Set("Content-Type", "application/json")
	response, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	if text, err := io.ReadAll(response.Body); err != nil || response.StatusCode != want {
		t.Fatalf("reservation %s: %s, %s, %v; want %d", id, response.Status, text, err, want)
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

func TestSemaphoreControlsThroughAFollower(t *testing.T) {
	f := start(t, 3, "MAX_RESERVATIONS=10")
	node := f.Nodes[(f.Leader().Slot+1)%3]
	const door, buyer = "#semaphores li:last-child ", `{"semaphore":"door","lease_seconds":600}`
	setSemaphore(t, node, "door", `{"capacity":1,"rate":"50/s"}`)
	setSemaphore(t, node, "<i>"+strings.Repeat("x", 117), `{"capacity":5,"open_at":"+90m","shuffle":true}`)
	setSemaphore(t, node, "..", `{"capacity":5}`)
	reserve(t, node, "inside?wait=30", buyer, http.StatusOK)
	reserve(t, node, "absent", `{"semaphore":"door","claim_seconds":1}`, http.StatusAccepted)

	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 800, "light")
	p.Text(door, `Open.*1 of 1.*Waiting\s+1\s.*limit 50/s`)
	p.Text("#semaphores li:nth-child(2)", `^<i>x.*Opens in 1\sh \d+\smin`)
	p.Text("#state", "^QUEUEING$")
	p.Text("#waiting", "^1$")
	p.fits()
	control := func(button, keys string) {
		t.Helper()
		p.Await("!document.querySelector('#control').open")
		p.Click(button)
		if keys != "" {
			p.press(keys)
		}
		p.Click("#control .send")
	}
	control(door+".pause", "wrong")
	p.Text("#control .said", "^Not changed: .*token")
	p.silentBut("401")
	p.Shoot("semaphore-dialog")
	p.press(adminToken + keyEnter)
	p.Text(door+".state", "Paused")
	control(door+".capacity", "2")
	p.Text(door+".inside", "1 of 2")
	control(door+".resume", "")
	p.Text(door+".missed", "1 of 2")
	wantMetrics(t, f.Leader(), map[string]float64{
		"reservations_created_total": 2, "reservation_missed_offers_total": 1, "reservation_expiries_total": 1, "reservation_budget_ratio": 0.1,
	})

	p.Look(390, 844, "dark")
	control(door+".close", "<b>sold out")
	p.Text(door+".state", "Closed <b>sold out")
	reserve(t, node, "late", buyer, http.StatusGone)
	p.Text("#marks", "Closed door: <b>sold out")
	p.fits()
	p.Shoot("semaphore-phone")
	control("#semaphores li .pause", "")
	p.Text("#semaphores li", `^\.\.\s.*Paused`)
	p.Click("#semaphores input")
	p.press("do")
	p.Text("#semaphores header p", "^1 of 3$")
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
	p.Text("#keys tr:first-child", fmt.Sprintf(`^seat\s+2\s+%s\s+reservation`, clients[0]))
	p.Text("#keys tr:first-child .held", `^([7-9]|\d\d)|min`) // long enough for STALLED too
	p.Text("#state", "^QUEUEING$")
	p.Await("document.querySelector('#trouble').hidden && !document.querySelector('.stuck')")
	wantMetrics(t, node, map[string]float64{"waiters": 1, "longest_hold_seconds": 0, "oldest_wait_seconds": 0})
}
