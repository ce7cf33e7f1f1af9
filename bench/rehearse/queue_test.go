package rehearse

import (
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
)

func TestWhereBuyersWait(t *testing.T) {
	const plainLimit = 2048 // default waiters per key without the extensions
	server := build(t, daemon.Product)
	for _, extensions := range []string{"on", "off"} {
		t.Run("extensions "+extensions, func(t *testing.T) {
			t.Parallel()
			p, err := daemon.StartProduct(daemon.Options{Bin: server, Env: []string{"EXTENSIONS=" + extensions}})
			if err != nil {
				t.Fatal(err)
			}
			defer p.Kill()
			o := sale(t)
			o.Stage.Target, o.Admin = load.Target{Addr: p.Addr}, p.Admin
			o.Buyers, o.Sections, o.Over, o.Die, o.Lease = 4000, 1, 0, 0, time.Minute
			out, err := Drill(t.Context(), o)
			if err != nil || out.Served != o.Buyers || out.PeakWaiters == nil {
				t.Fatalf("%+v, %v", out, err)
			}
			if out.AllQueued == nil {
				t.Errorf("no time until all were queued: %s", out.Text())
			}
			inside := extensions == "on"
			if inside != (out.Outside == 0) || inside != (*out.PeakWaiters > plainLimit) || inside == strings.Contains(out.Text(), "not in FIFO order") {
				t.Error(out.Text())
			}
		})
	}
}
