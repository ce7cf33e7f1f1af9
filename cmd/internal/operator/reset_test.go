package operator

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

func TestResetWhileBuyersKeepArriving(t *testing.T) {
	s, _, _ := startSale(t)
	s.run("semaphore set door --capacity 1 --rate 5/s", exitGood)
	s.join("inside")
	s.join("a", "b")
	s.run("semaphore pause door", exitGood)
	s.run("semaphore set door --capacity 100 --rate unlimited", exitGood)

	const reset = "semaphore reset door --shuffle --open-at "
	s.run("semaphore reset door", exitUsage, "--open-at")
	s.run(reset+"2020-01-10T10:00Z --yes", exitUsage, "time zone")
	s.run(reset+"+1h", exitUsage, "removes 2 waiting and 1 inside", "random order", "--yes")
	if code, _, errs := s.env.ask("dor\n", strings.Fields(reset+"+1h")...); code != exitBad {
		t.Errorf("a wrong name: %d %s", code, errs)
	}
	s.run("semaphore show door", exitGood, "state paused", "waiting 2")

	var stop atomic.Bool
	var arrivals sync.WaitGroup
	for buyer := range 4 {
		arrivals.Go(func() { // until stop
			for i := 0; !stop.Load() && i < 10000; i++ {
				s.request(http.MethodPut, fmt.Sprint(buyer, "-", i), joinDoor, "")
			}
		})
	}
	for range 5 {
		if code, _, errs := s.env.ask("door\n", strings.Fields(reset+"+1h")...); code != exitGood {
			t.Errorf("exit code %d: %s", code, errs)
		}
	}
	stop.Store(true)
	arrivals.Wait()
	s.run("semaphore show door", exitGood, "state not_open", "shuffle true", "held 0 offered 0", "granted 1 ")
	s.request(http.MethodGet, "a", "", `"removed"`)
}

func TestResetIsRepeatedUntilItIsComplete(t *testing.T) {
	s, requests := scriptedNode(t, reply{200, `{"waiting":9,"revision":7}`}, reply{502, ""}, reply{200, `{"purging":4}`}, reply{200, `{"state":"not_open"}`},
		reply{400, "give either id or semaphore"})
	s.run("semaphore reset door --open-at +1h --yes", exitGood, "cleared 9 waiting and 0 inside", "state not_open", "unknown whether any is left")
	if got := requests(); len(got) != 5 || got[3] != "POST /semaphores/door/reset" {
		t.Errorf("requests: %q", got)
	}
}

func TestResetOpensAtOnceAndNamesTheCarts(t *testing.T) {
	s, _, _ := startSale(t)
	s.run("semaphore set door --capacity 1 --open-at +1h --shuffle", exitGood)
	s.join("tester")
	s.request(http.MethodPut, "trial-cart", `{"keys":["seat-7"]}`, `"held"`)

	s.run("semaphore reset door --open-at now --shuffle --yes", exitUsage, "--shuffle needs")
	s.run("semaphore reset door --open-at now", exitUsage, "removes 1 waiting", "opens at once")
	s.run("semaphore reset door --open-at now --yes", exitGood, "state open", "waiting 0", "trial-cart (held): seat-7")
	s.request(http.MethodPut, "buyer", joinDoor, `"held"`)
	s.request(http.MethodGet, "trial-cart", "", `"held"`)
}
