package browser

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// keepReporting posts the current report about the semaphore door once a second, until the test ends.
func keepReporting(t *testing.T, n *fleet.Node, report *atomic.Value) {
	post := func(ctx context.Context) {
		r, _ := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+n.HTTP+"/v1/semaphores/door/load", strings.NewReader(report.Load().(string)))
		r.Header.Set("Authorization", "Bearer "+string(tokenOf(clients[0])))
		if response, err := http.DefaultClient.Do(r); err == nil {
			response.Body.Close()
		}
	}
	var reporter sync.WaitGroup
	t.Cleanup(reporter.Wait)
	reporter.Go(func() { // ends with the test
		for tick := time.Tick(time.Second); t.Context().Err() == nil; <-tick {
			post(t.Context())
		}
	})
}

func TestShopHealthBrakeAndMessage(t *testing.T) {
	n := start(t, 1).Nodes[0]
	setSemaphore(t, n, "door", `{"capacity":500,"rate":"2/s"}`)
	for i := range 100 {
		reserve(t, n, fmt.Sprint("buyer-", i), `{"semaphore":"door","claim_seconds":600}`, map[bool]int{true: 200, false: 202}[i == 0])
	}
	p := openPage(t, "http://"+n.Admin)
	p.Text("#sale-name", "^door$")
	p.Await("!document.querySelector('#sale-brake').offsetParent")
	p.Await("document.querySelector('#chart-flow .chart-scale-0') && !document.querySelector('#chart-flow .chart-scale-1')")

	var report atomic.Value
	report.Store(`{"responses":20,"seconds":30,"failures":0,"slow_seconds":1}`)
	keepReporting(t, n, &report)
	p.Text("#state", "^BRAKING$")
	p.Text("#why", `^door: limit 1\.0./s; responses take 1\.5.s`)
	p.Text("#sale-response", `^1\.5.s$`)
	p.Text("#sale-failures", `^0.%$`)
	wantMetrics(t, n, map[string]float64{"semaphore_braking": 1, "semaphore_shop_failing": 0})

	p.control("message", "<b>Standing</b> is sold out"+keyTab+adminToken)
	p.Text("#sale-posted", "“<b>Standing</b> is sold out”")
	p.Look(1440, 900, "light")
	p.fits()
	p.Shoot("braking")

	report.Store(`{"responses":200,"seconds":0,"failures":200,"slow_seconds":1}`)
	p.Text("#state", "^SHOP FAILING$")
	p.Text("#sale-brake", `^1\.0./min$`)
	wantMetrics(t, n, map[string]float64{"semaphore_shop_failing": 1})
	p.Look(390, 844, "dark")
	p.fits()
	p.Shoot("shop-failing")
}

func TestSlowShopWithoutABrake(t *testing.T) {
	n := start(t, 1).Nodes[0]
	setSemaphore(t, n, "door", `{"capacity":500}`)
	var report atomic.Value
	report.Store(`{"responses":10,"seconds":270,"failures":0}`)
	keepReporting(t, n, &report)
	p := openPage(t, "http://"+n.Admin)
	p.Text("#state", "^SHOP SLOW$")
	p.Text("#why", `responses take 27.s`)
}
