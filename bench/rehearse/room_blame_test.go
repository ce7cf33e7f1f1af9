package rehearse

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/crowd"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func TestSpansAreMerged(t *testing.T) {
	var spans []span
	for _, added := range []span{{1, 2}, {4, 5}, {7, 8}, {3, 9}, {10, 12}} {
		spans = extend(spans, added)
	}
	if want := []span{{1, 2}, {3, 9}, {10, 12}}; !slices.Equal(spans, want) {
		t.Errorf("got %v, want %v", spans, want)
	}
	if share := covered(spans, []span{{0, 2}, {8, 11}}); share != 3.0/9 {
		t.Errorf("covered %v, want a third", share)
	}
}

func TestWhoWasTooSlow(t *testing.T) {
	const s = time.Second
	late := func(class crowd.Class) crowd.Timing {
		return crowd.Timing{Class: class, Due: 10 * s, End: 20 * s, Served: true}
	}
	failed := func(class crowd.Class) crowd.Timing { return crowd.Timing{Class: class, Due: 10 * s, End: 11 * s} }
	then, earlier := []span{{10 * s, 15 * s}}, []span{{0, 9 * s}}
	for name, tc := range map[string]struct {
		odd    crowd.Timing
		count  int // besides 1,000 quick ones
		stalls stalls
		result crowd.Result
		want   string
	}{
		"few late polls":          {odd: late(crowd.Polls), count: 5, stalls: stalls{gates: [][]span{then}}},
		"one of two gates":        {odd: late(crowd.Polls), count: 20, stalls: stalls{gates: [][]span{nil, then}}, want: slowGate},
		"a buyer without a place": {odd: failed(crowd.FirstVisits), count: 1, stalls: stalls{gates: [][]span{then}}, want: slowGate},
		"a drill that stalls":     {odd: late(crowd.FirstVisits), count: 20, stalls: stalls{drill: then, gates: [][]span{then}}, want: slowDrill},
		"no descriptors":          {odd: late(crowd.FirstVisits), count: 20, stalls: stalls{files: then, gates: [][]span{then}}, want: slowDrill},
		"stalls at another time":  {odd: late(crowd.Polls), count: 20, stalls: stalls{drill: earlier, gates: [][]span{earlier}}, want: slowServer},
		"a failed page":           {odd: failed(crowd.AdmittedRequests), count: 1, stalls: stalls{gates: [][]span{nil}}, want: slowShop},
		"a slow release":          {odd: late(crowd.AdmittedRequests), count: 20, want: slowServer},
		"too few connections":     {odd: late(crowd.FirstVisits), count: 20, result: crowd.Result{ArrivalLag: 9 * s, Slowest: s / 10}, want: slowDrill},
		"stuck connections":       {odd: late(crowd.FirstVisits), count: 20, result: crowd.Result{ArrivalLag: 9 * s, Slowest: 9 * s}, want: slowServer},
	} {
		d := &roomDrill{RoomOptions: RoomDefaults(), service: &running{}, stopwatch: newStopwatch(defaultMaxP99), stalls: tc.stalls}
		for range 1000 {
			d.stopwatch.note(crowd.Timing{Class: tc.odd.Class, End: time.Millisecond, Served: true})
		}
		for range tc.count {
			d.stopwatch.note(tc.odd)
		}
		tc.result.Buyers = []crowd.Buyer{{Stage: crowd.Served}}
		out := d.measure(&tc.result, true)
		out.judge(nil)
		wantErr := map[string]error{slowDrill: ErrVoid, slowGate: ErrFailed, slowServer: ErrFailed, slowShop: ErrFailed}[tc.want]
		if out.TooSlow != tc.want || !errors.Is(out.Err, wantErr) || !strings.Contains(out.Verdict, tc.want) {
			t.Errorf("%s: want %q, got %q: %s", name, tc.want, out.TooSlow, out.Verdict)
		}
	}
}

// freezingGate admits the first buyers, and then responds to nothing. It counts the page loads.
func freezingGate(t *testing.T, admits int64) (address string, loads *atomic.Int64) {
	loads = &atomic.Int64{}
	gate := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/" {
			loads.Add(1)
		}
		if loads.Load() > admits {
			<-r.Context().Done()
			return
		}
		w.Header().Set("Ticketing-Gate", "admitted")
		_, _ = io.WriteString(w, `{"state":"admitted"}`)
	}))
	t.Cleanup(gate.Close)
	return gate.URL + "/", loads
}

func TestAGateThatFreezesFailsTheDrill(t *testing.T) {
	slow.Test(t) // waits for a frozen gate in real time
	t.Parallel()
	address, loads := freezingGate(t, 10)
	o := RoomDefaults()
	o.URLs, o.Buyers, o.Conns = []string{address}, 200, MaxConns
	o.Over, o.Duration, o.MaxP99 = time.Second/2, time.Second, 2*time.Second
	out, err := Room(t.Context(), o)
	if out == nil || out.Passed || out.TooSlow == "" || out.TooSlow == slowServer {
		t.Fatalf("%v: %+v", err, out)
	}
	if first := out.Latency.FirstVisits; first.Count != 200 || first.Unserved < 190 || first.P50 < 2000 {
		t.Errorf("first visits: %+v", first)
	}
	if arrived := loads.Load() - 1; arrived != 200 { // without the drill's probe
		t.Errorf("the frozen gate held up the arrivals: %d of 200 came", arrived)
	}
}

func TestARunMayEndBeforeAllBuyersAreDue(t *testing.T) {
	t.Parallel()
	address, _ := freezingGate(t, 1000)
	o := RoomDefaults()
	o.URLs, o.Buyers = []string{address}, 1000
	o.Over, o.Duration, o.MaxP99 = 100*time.Second, time.Second, time.Minute
	out, err := Room(t.Context(), o)
	if err != nil || out.Due != 10 || out.Joined != 10 {
		t.Fatalf("%v: %+v", err, out)
	}
}

func TestRateIsReadAsAtTheGate(t *testing.T) {
	for rate, want := range map[string]float64{"": 0, "unlimited": 0, "5/s": 5, "30/min": 0.5, "1,000 per second": 1000, "1000000/s": 1e6} {
		o := RoomDefaults()
		o.Rate = rate
		if err := o.complete(); err != nil || o.perSecond != want || (o.Rate == "") != (want == 0) {
			t.Errorf("%q became %q and %v per second, want %v: %v", rate, o.Rate, o.perSecond, want, err)
		}
	}
	for _, rate := range []string{"0/s", "5", "5/h", "1000001/s"} {
		o := RoomDefaults()
		o.Rate = rate
		if err := o.complete(); !errors.Is(err, ErrOptions) || !strings.Contains(err.Error(), "--rate") {
			t.Errorf("%q: %v", rate, err)
		}
	}
}

func TestADefaultCrowdArrivesGently(t *testing.T) {
	for rate, want := range map[string]time.Duration{"1/s": 10 * time.Second, "50/s": 100 * time.Second, "500/s": 210 * time.Second} {
		o := RoomDefaults()
		o.Rate, o.AutoOver = rate, true
		if err := o.complete(); err != nil || o.Over.Round(time.Second) != want {
			t.Errorf("at %s, %d buyers arrive over %v, want %v: %v", rate, o.Buyers, o.Over, want, err)
		}
	}
}
