package browser

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func TestARefusedCrowd(t *testing.T) {
	n := start(t, 1).Nodes[0]
	setSemaphore(t, n, "door", `{"capacity":1}`)
	p := openPage(t, "http://"+n.Admin)
	p.Text("#sale-arrivals + dd", "^over 10 s$")
	p.Await("!document.querySelector('#sale-refused').offsetParent")

	c, err := reservation.New(n.HTTP, reservation.Options{Token: string(tokenOf(clients[0]))})
	if err != nil {
		t.Fatal(err)
	}
	order := func(context.Context, *reservation.Reservation) error {
		<-time.After(200 * time.Millisecond)
		return nil
	}
	var crowd sync.WaitGroup
	t.Cleanup(crowd.Wait)
	crowd.Go(func() { // ends with the test
		for tick := time.Tick(50 * time.Millisecond); t.Context().Err() == nil; <-tick {
			crowd.Go(func() { // ends with its order, or with the test
				_ = c.Hold(t.Context(), reservation.Request{Semaphore: "door", MaxWait: time.Second}, order)
			})
		}
	})
	p.Text("#sale-refused + dd", `^[1-9]\d+ under this leader$`)
	p.Text("#sale-arrivals", `^≥\d`)
	p.Text("#state", "^SELLING$")
	p.Text("#why", "refusing the excess$")
	p.Text("#sale .advice", "Clients repeat each refusal")
	p.Await("document.querySelector('#chart-flow .chart-line-2').getAttribute('d')")
	p.Look(1440, 900, "light")
	p.fits()
	p.Shoot("refusals")
	p.Look(390, 844, "dark")
	p.fits()
	p.Shoot("refusals-phone")
}
