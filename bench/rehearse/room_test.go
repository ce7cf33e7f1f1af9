package rehearse

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load/crowd"
	"github.com/ticketing-go/ticketing/gate/codes"
	"github.com/ticketing-go/ticketing/internal/answer"
)

// smallRoom is a crowd that is served within seconds, however slow the machine: nobody leaves, and the duration is only a bound.
func smallRoom() RoomOptions {
	o := RoomDefaults()
	o.Buyers, o.Capacity, o.Rate, o.Mix = 30, 15, "100/s", crowd.Mix{}
	o.Over, o.Visit, o.Duration = 0, 50*time.Millisecond, 3*time.Minute
	o.MaxP99 = o.Duration
	return o
}

func TestRoomOnTemporaryNodes(t *testing.T) {
	o, dir := smallRoom(), t.TempDir()
	o.Stage = Stage{Nodes: 1, Server: build(t, daemon.Product)}
	o.Output = Output{JSON: filepath.Join(dir, "room.json"), Report: filepath.Join(dir, "room.html")}
	if _, err := Room(t.Context(), o); err != nil {
		t.Fatal(err)
	}
	var out RoomOutcome
	text, _ := os.ReadFile(o.Output.JSON)
	if err := json.Unmarshal(text, &out); err != nil || !out.Passed || out.Admitted != 30 || out.PeakInside == 0 || *out.Overtakings != 0 {
		t.Errorf("%v: %s", err, text)
	}
	if l := out.Latency; l.FirstVisits.Count != 30 || l.Admitted.Count != 30 || l.FirstVisits.P50 <= 0 || l.FirstVisits.P99 < l.FirstVisits.P50 {
		t.Errorf("latencies: %+v", l)
	}
	if page, _ := os.ReadFile(o.Output.Report); !strings.Contains(string(page), "30 of 30 buyers were admitted") ||
		!strings.Contains(string(page), "p99 of first visits") {
		t.Errorf("the report lacks the verdict or a latency: %.200s", page)
	}

	o.Gates, o.CLI = 2, build(t, daemon.CLI)
	gated, err := Room(t.Context(), o)
	if err != nil || gated.Admitted != 30 || gated.Shop.Loaded != 30 || *gated.Shop.Requests < 60 || *gated.Shop.FromWaiting != 0 {
		t.Fatalf("through gates: %v: %+v", err, gated)
	}
}

func TestRoomWithCodesOrALimitPerAddress(t *testing.T) {
	base := smallRoom()
	base.Stage = Stage{Nodes: 1, Server: build(t, daemon.Product)}
	base.Gates, base.CLI, base.PlacesPerAddress = 1, build(t, daemon.CLI), 2
	base.Buyers, base.Capacity, base.Rate = 8, 8, "10/s"
	list := []string{"code"}
	for range base.Buyers {
		list = append(list, codes.New())
	}
	path := filepath.Join(t.TempDir(), "codes.csv")
	if err := os.WriteFile(path, []byte(strings.Join(append(list, list[1]), "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*RoomOptions){
		"an address each":    func(o *RoomOptions) { o.PlacesPerAddress = 1 },
		"one shared address": func(o *RoomOptions) { o.Addresses, o.PlacesPerAddress, o.Rate = 1, 5, "2/s" },
		"codes":              func(o *RoomOptions) { o.Addresses, o.Codes, o.Buyers = 1, path, 0 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := base
			change(&o)
			out, err := Room(t.Context(), o)
			if err != nil || out.Admitted != base.Buyers || *out.Shop.FromWaiting != 0 {
				t.Fatalf("%v: %+v", err, out)
			}
			if limitApplies := o.Addresses == 1 && o.Codes == ""; !limitApplies && strings.Contains(out.LastProblem, "--places-per-address") {
				t.Errorf("%d retries: %s", out.Retries, out.LastProblem)
			}
		})
	}
}

// operator controls the cluster that a drill is aimed at.
type operator struct {
	*roomDrill
	t *testing.T
}

func (op operator) semaphores() []answer.Semaphore {
	op.t.Helper()
	var list answer.Semaphores
	if _, err := op.askAdmin(op.t.Context(), http.MethodGet, "/semaphores", nil, &list); err != nil {
		op.t.Fatal(err)
	}
	return list.Semaphores
}

// during starts a drill in which most buyers keep waiting, calls act once they do, and returns how the drill ended.
func (op operator) during(act func(interrupt context.CancelCauseFunc)) error {
	o := op.RoomOptions
	o.Capacity, o.Visit = 2, 10*time.Minute
	ctx, interrupt := context.WithCancelCause(op.t.Context())
	defer interrupt(nil)
	ended := make(chan error, 1)
	go func() {
		_, err := Room(ctx, o)
		ended <- err
	}()
	for tick := time.Tick(10 * time.Millisecond); ; {
		select {
		case err := <-ended:
			op.t.Fatalf("the drill ended early: %v", err)
		case <-tick:
		}
		if all := op.semaphores(); len(all) == 2 && all[0].Waiting+all[1].Waiting > 0 {
			act(interrupt)
			return <-ended
		}
	}
}

func TestRoomLeavesARunningClusterAsItWas(t *testing.T) {
	const adminToken, clientToken = "admin-token-of-this-test", "client-token-of-this-test"
	server, err := daemon.StartProduct(daemon.Options{Bin: build(t, daemon.Product), HTTP: true, Token: clientToken, Env: []string{"ADMIN_TOKEN=" + adminToken}})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Kill()
	o := smallRoom()
	o.Servers, o.Admins, o.Token, o.AdminToken = []string{server.HTTP}, []string{server.Admin}, clientToken, adminToken
	op := operator{&roomDrill{RoomOptions: o, http: o.client(), adminHTTP: o.client()}, t}
	if err := op.createSemaphore(t.Context(), "sale"); err != nil {
		t.Fatal(err)
	}
	wantOnlyTheSale := func(when string, buyers int) {
		t.Helper()
		if all := op.semaphores(); len(all) != 1 || all[0].Name != "sale" || all[0].State != "open" || all[0].Held != buyers {
			t.Fatalf("%s: %+v", when, all)
		}
	}

	for name, spoil := range map[string]func(*RoomOptions){
		"client token":  func(o *RoomOptions) { o.Token = "wrong" },
		"admin token":   func(o *RoomOptions) { o.AdminToken = "" },
		"HTTP address":  func(o *RoomOptions) { o.Servers = o.Admins },
		"admin address": func(o *RoomOptions) { o.Admins = o.Servers },
	} {
		spoiled := o
		spoil(&spoiled)
		if _, err := Room(t.Context(), spoiled); !errors.Is(err, ErrOptions) {
			t.Errorf("wrong %s: %v", name, err)
		}
	}

	err = op.during(func(interrupt context.CancelCauseFunc) { interrupt(errors.New("signal")) })
	if !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: %v", err)
	}
	wantOnlyTheSale("after an interrupt", 0)

	shop := &crowd.API{Client: op.http, URLs: []string{"http://" + server.HTTP}, Token: clientToken, Semaphore: "sale", Lease: 20 * time.Minute}
	err = op.during(func(context.CancelCauseFunc) {
		if reply, err := shop.Ask(t.Context(), crowd.Request{Verb: crowd.Join}); reply.State != crowd.Held {
			t.Fatal(reply, err)
		}
	})
	if !errors.Is(err, ErrInUse) {
		t.Errorf("a sale began: %v", err)
	}
	wantOnlyTheSale("after a sale began", 1)

	if out, err := Room(t.Context(), o); out != nil || !errors.Is(err, ErrInUse) {
		t.Errorf("during a sale: %v", err)
	}
	wantOnlyTheSale("during a sale", 1)
}

func TestRoomSendsNoCrowdToAShopWithoutAGate(t *testing.T) {
	var requests atomic.Int32
	shop := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { requests.Add(1) }))
	defer shop.Close()
	o := RoomDefaults()
	o.URLs = []string{shop.URL}
	if _, err := Room(t.Context(), o); !errors.Is(err, ErrOptions) || requests.Load() != 1 {
		t.Fatalf("%v, after %d requests", err, requests.Load())
	}
}

func TestRoomVerdicts(t *testing.T) {
	served := func(serial, token uint64, at time.Duration) crowd.Buyer {
		return crowd.Buyer{Stage: crowd.Served, Serial: serial, Token: token, Punctual: true, LastWaiting: at, Admitted: at, HeldUntil: at + time.Second}
	}
	first := served(1, 1, time.Second)
	for _, tc := range []struct {
		verdict string
		buyers  []crowd.Buyer
		lag     time.Duration
		want    error
	}{
		{"Passed", []crowd.Buyer{first, served(2, 2, time.Minute), {Kind: crowd.Rare, Stage: crowd.Lost}, {Stage: crowd.Lost, Ended: "removed"}}, 0, nil},
		{"overtook", []crowd.Buyer{served(1, 2, time.Minute), served(2, 1, time.Second)}, 0, ErrFailed},
		{"above the capacity", []crowd.Buyer{first, served(2, 2, time.Second)}, 0, ErrFailed},
		{"above the rate", []crowd.Buyer{first, served(2, 2, 3*time.Second)}, 0, ErrFailed},
		{"lost their place", []crowd.Buyer{first, {Kind: crowd.Sleeps, Stage: crowd.Lost, Ended: "missed"}}, 0, ErrFailed},
		{"late", []crowd.Buyer{first, {Stage: crowd.Lost, Ended: "idle"}}, time.Hour, ErrVoid},
		{"no buyer was admitted", []crowd.Buyer{{Stage: crowd.Queued}}, 0, ErrVoid},
	} {
		d := &roomDrill{Capacity: 1, Rate: "6/m", perSecond: 0.1, service: &running{}, stopwatch: newStopwatch(defaultMaxP99)}
		out := d.measure(&crowd.Result{Options: crowd.Options{Claim: time.Minute}, Buyers: tc.buyers, Elapsed: 2 * time.Minute, Lag: tc.lag}, true)
		out.judge(nil)
		if !errors.Is(out.Err, tc.want) || out.Passed != (tc.want == nil) || !strings.Contains(out.Verdict, tc.verdict) {
			t.Errorf("want %q: %s", tc.verdict, out.Text())
		}
	}
}

func TestAWaitingBuyerAtTheShopFailsTheDrill(t *testing.T) {
	shop := &standInShop{browsers: &crowd.Browsers{Enter: true}}
	shop.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil))
	d := &roomDrill{service: &running{}, stopwatch: newStopwatch(defaultMaxP99)}
	out := d.browsersOutcome(&crowd.Result{}, nil, shop.browsers, shop)
	if !errors.Is(out.Err, ErrFailed) || !strings.Contains(out.Verdict, "reached the shop") {
		t.Fatal(out.Text())
	}
}

func TestALimitPerAddressInvalidatesARunThatDidNotAskForIt(t *testing.T) {
	inside := crowd.Buyer{Stage: crowd.Served}
	outside := crowd.Buyer{Deferred: true}
	late := crowd.Buyer{Stage: crowd.Queued, Deferred: true}
	for name, tc := range map[string]struct {
		addresses int
		buyers    []crowd.Buyer
		want      error
	}{
		"an address each":            {0, []crowd.Buyer{inside, outside}, ErrVoid},
		"a place that came late":     {0, []crowd.Buyer{inside, late}, ErrVoid},
		"two full addresses":         {2, []crowd.Buyer{inside, inside, outside}, nil},
		"an address without a place": {2, []crowd.Buyer{inside, outside, inside}, ErrVoid},
	} {
		d := &roomDrill{Addresses: tc.addresses, service: &running{}, stopwatch: newStopwatch(defaultMaxP99)}
		out := d.measure(&crowd.Result{Buyers: tc.buyers}, true)
		out.judge(nil)
		if !errors.Is(out.Err, tc.want) || out.KeptOut != 1 || !strings.Contains(out.Text(), "--places-per-address kept 1") {
			t.Errorf("%s: %s", name, out.Text())
		}
	}
}

// scriptedGate returns a small drill at a gate with TLS that responds to each request with a place.
func scriptedGate(t *testing.T, place func(w http.ResponseWriter, r *http.Request) string) RoomOptions {
	gate := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Ticketing-Gate", "any")
		_, _ = io.WriteString(w, place(w, r))
	}))
	t.Cleanup(gate.Close)
	o := smallRoom()
	o.Buyers, o.Capacity, o.Rate = 5, 0, ""
	o.URLs, o.TLS = []string{gate.URL}, gate.Client().Transport.(*http.Transport).TLSClientConfig
	return o
}

func TestBrowsersThatAreKeptOutInvalidateTheDrill(t *testing.T) {
	t.Parallel()
	o := scriptedGate(t, func(_ http.ResponseWriter, r *http.Request) string {
		if r.Method == http.MethodGet {
			return `{"state":"full","shared_address":true}`
		}
		return `{"state":"admitted"}`
	})
	out, err := Room(t.Context(), o)
	if !errors.Is(err, ErrVoid) || out.KeptOut != o.Buyers || !strings.Contains(out.Verdict, "X-Forwarded-For") {
		t.Fatalf("%v: %+v", err, out)
	}
}

func TestTheWaitAfterAnOpeningIsNoStall(t *testing.T) {
	const s = time.Second
	for name, tc := range map[string]struct {
		crowd         int
		first, length time.Duration // from the opening to the first admission, and to the end
		want          string
	}{
		"a large crowd":             {100_000, 50 * s, 120 * s, "1.00 of the ideal"},
		"a small crowd":             {promptCrowd, 0, 30 * s, "1.00 of the ideal"},
		"a small crowd that stalls": {promptCrowd, 60 * s, 120 * s, "0.50 of the ideal"},
		"a large crowd that stalls": {100_000, 90 * s, 120 * s, "0.50 of the ideal"},
		"an end during the wait":    {100_000, 20 * s, 30 * s, "not measured"},
		"an end before any entry":   {100_000, 50 * s, 30 * s, "longer --duration"},
	} {
		r := &crowd.Result{Due: tc.crowd, Opening: 300 * s, Elapsed: 300*s + tc.length}
		r.Buyers = []crowd.Buyer{{Stage: crowd.Queued, PunctualUntil: r.Elapsed}}
		for at := r.Opening + tc.first; at < r.Elapsed; at += s {
			r.Buyers = append(r.Buyers, crowd.Buyer{Stage: crowd.Served, Admitted: at})
		}
		d := &roomDrill{Rate: "1/s", perSecond: 1, service: &running{}, stopwatch: newStopwatch(defaultMaxP99)}
		out := d.measure(r, false)
		out.judge(nil)
		if !strings.Contains(out.Text(), tc.want) {
			t.Errorf("%s: want %q: %s", name, tc.want, out.Text())
		}
	}
}

func TestEachBrowserKeepsItsConnection(t *testing.T) {
	t.Parallel()
	for _, connection := range []string{"keep-alive", "close"} {
		var resumed atomic.Int64
		o := scriptedGate(t, func(w http.ResponseWriter, r *http.Request) string {
			w.Header().Set("Connection", connection)
			if r.TLS.DidResume {
				resumed.Add(1)
			}
			if r.Method == http.MethodGet {
				return `{"state":"waiting","long":true}`
			}
			return `{"state":"admitted"}`
		})
		o.KeepConnections = true
		out, err := Room(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		warned := strings.Contains(out.Text(), "did not stay open")
		again := int(resumed.Load()) // on a stalled machine, net/http may drop a sound connection
		if out.Connections != o.Buyers+again || (again == o.Buyers) != (connection == "close") || warned != (again > 0) {
			t.Errorf("%s: %d sessions were resumed: %s", connection, again, out.Text())
		}
	}
}

func TestADrillWithoutPortsIsInvalid(t *testing.T) {
	var out RoomOutcome
	out.judge(crowd.ErrNoPorts)
	if !errors.Is(out.Err, ErrVoid) || out.TooSlow != slowDrill || !strings.Contains(out.Verdict, "ip_local_port_range") {
		t.Errorf("%+v", out)
	}
}
