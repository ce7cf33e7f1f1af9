package cli

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/cmd/internal/startrule"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func ownServerArgs(t *testing.T) string {
	_, shop := standInShop(t)
	return "--shop " + shop + " --ticketingd " + productPath(t)
}

func (g gateProcess) stop() {
	g.t.Helper()
	if err := g.Stop(); err != nil {
		g.t.Fatalf("%v: %s", err, g.Log())
	}
}

// sale reads the semaphore from the gate's own server, and waits for one that is restarting.
func (g gateProcess) sale() (sale reservation.Sale) {
	g.t.Helper()
	admin, err := reservation.NewAdmin(strings.TrimSuffix(g.printed("dashboard"), "/"), reservation.Options{Token: g.adminToken()})
	if err != nil {
		g.t.Fatal(err)
	}
	defer admin.Close()
	eventually(g.t, "the server has the semaphore", realtime.Hang, func() bool {
		sale, err = admin.Semaphore(g.t.Context(), "door")
		return err == nil
	})
	return sale
}

func (g gateProcess) wantControls(rate string, capacity int) {
	g.t.Helper()
	if sale := g.sale(); sale.Rate != rate || sale.Capacity != capacity {
		g.t.Errorf("rate %q and capacity %d, want %q and %d: %s", sale.Rate, sale.Capacity, rate, capacity, g.Log())
	}
}

func (g gateProcess) crashServer() {
	g.t.Helper()
	const restarting = "ticketingd has exited"
	before := strings.Count(g.Log(), restarting)
	syscall.Kill(g.serverPID(), syscall.SIGKILL)
	eventually(g.t, "the gate notices the crash", realtime.Hang, func() bool { return strings.Count(g.Log(), restarting) > before })
}

func needLinux(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("finds the gate's child in /proc")
	}
}

func TestGateRestartAppliesOnlyChangedFlags(t *testing.T) {
	dir := t.TempDir()
	args := ownServerArgs(t) + " --data-dir " + dir
	first := startGate(t, args+" --rate 5/s --capacity 100")
	buyer := awaitPlace(t, first.join(), "admitted")
	first.operate("30/m", "semaphore set door --rate 30/m --capacity 7")
	token := first.adminToken()
	first.stop()
	console{}.exits(t, exitGood, buyer.ID, "audit "+filepath.Join(dir, gatedir.AuditDir))

	startGate(t, args+" --off").stop()
	g := startGate(t, args+" --rate 5/s --capacity 100")
	g.wantControls("30/m", 7)
	g.awaitLog("the rate stays at 30/m")
	if g.printed("dashboard") != first.printed("dashboard") || g.adminToken() != token {
		t.Errorf("the dashboard or its token has changed:\n%s\n%s", first.Log(), g.Log())
	}
	g.stop()

	g = startGate(t, args+" --rate 5/s --capacity 200")
	g.wantControls("30/m", 200)
	g.awaitLog("--capacity 200 replaced the semaphore's capacity of 7")
	g.stop()

	// Release 1.2.0 left no record of its flags.
	if err := os.Remove(filepath.Join(dir, gatedir.StateFile)); err != nil {
		t.Fatal(err)
	}
	g = startGate(t, args+" --rate 5/s")
	g.wantControls("5/s", 200)
	g.awaitLog("--rate 5/s replaced the semaphore's rate of 30/m")
	g.stop()
}

func TestGateAppliesAChangedOpening(t *testing.T) {
	t.Parallel()
	args := ownServerArgs(t) + " --shuffle --data-dir " + t.TempDir()
	g := startGate(t, args+" --open-at +1h")
	waiting := g.join()
	awaitPlace(t, waiting, "countdown")
	opening := g.sale().OpenAt
	g.stop()

	g = startGate(t, args+" --open-at +1h")
	if got := g.sale().OpenAt; !got.Equal(opening) {
		t.Errorf("the same flag moved the opening from %v to %v", opening, got)
	}
	g.stop()

	g = startGate(t, args+" --open-at +24h")
	if sale := g.sale(); sale.OpenAt.Sub(opening) < 23*time.Hour || !sale.Shuffle || sale.Waiting != 1 {
		t.Errorf("the sale was to open at %v, and is now %+v", opening, sale)
	}
	g.stop()

	g = startGate(t, args+" --open-at now")
	awaitPlace(t, g.browser(waiting.Cookie), "admitted")
	g.stop()

	g = startGate(t, ownServerArgs(t)+" --shuffle --open-at 2020-01-10T10:00Z")
	g.awaitLog("has passed")
	g.enter()
	g.operate("those inside (1) stay inside", "semaphore set door --open-at +1h --shuffle")
}

func TestLaggingMemberDoesNotResetASale(t *testing.T) {
	t.Parallel()
	_, shop := standInShop(t)
	at := freeNodePorts(t, 1)[0]
	lockServer(t, at, "HTTP_BIND="+daemon.Loopback(at.HTTP()), "ADMIN_TOKEN="+gateAdminToken)
	operator, admin := console{"TICKETING_ADMIN_TOKEN": gateAdminToken}, daemon.Loopback(at.Admin)
	eventually(t, "the sale is scheduled", realtime.Hang, func() bool {
		code, _, _ := operator.run(strings.Fields("semaphore set door --capacity 7 --open-at +1h --admin " + admin)...)
		return code == exitGood
	})

	var caughtUp atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: admin})
	member := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !caughtUp.Swap(true) {
			r.URL.RawQuery = "name=missing"
		}
		proxy.ServeHTTP(w, r)
	}))
	defer member.Close()
	args := fmt.Sprintf("--shop %s --ticketing %s --admin %s", shop, daemon.Loopback(at.HTTP()), member.Listener.Addr())
	g := startGate(t, args+" --rate 5/s --open-at 2020-01-10T10:00Z", "TICKETING_ADMIN_TOKEN="+gateAdminToken, "TICKETING_GATE_SECRET="+gateSecret)
	g.awaitLog("--rate 5/s replaced")
	operator.exits(t, exitGood, `"capacity": 7,`, "semaphore show door --json --admin "+admin)
	awaitPlace(t, g.join(), "countdown")
}

func TestServerCrashKeepsTheControls(t *testing.T) {
	t.Parallel()
	needLinux(t)
	g := startGate(t, ownServerArgs(t)+" --rate 5/s")
	g.operate("not_open", "semaphore set door --open-at +1h --rate 30/m")
	waiting := g.join()
	before := awaitPlace(t, waiting, "countdown")
	g.operate("closed", "semaphore close door")
	g.crashServer()
	awaitPlace(t, waiting, "closed")
	g.wantControls("30/m", startrule.DefaultCapacity)
	g.operate("not_open", "semaphore resume door")
	if after := awaitPlace(t, waiting, "countdown"); after.ID != before.ID {
		t.Errorf("the place was %+v, and is %+v", before, after)
	}
}

func TestServerThatLostItsStateAdmitsNobody(t *testing.T) {
	t.Parallel()
	needLinux(t)
	g := startGate(t, ownServerArgs(t)+" --data-dir off", "TICKETING_ADMIN_TOKEN="+gateAdminToken)
	g.operate("paused", "semaphore pause door")
	waiting := g.join()
	g.crashServer()
	awaitPlace(t, waiting, "paused")
	eventually(t, "the capacity is back", realtime.Hang, func() bool { return g.sale().Capacity == startrule.DefaultCapacity })
	if admitted := g.sale().Funnel.Admitted; admitted != 0 {
		t.Errorf("%d were admitted", admitted)
	}
	g.operate("open", "semaphore resume door")
	awaitPlace(t, waiting, "admitted")
}

func TestSuccessorServesWhileAPaymentFinishes(t *testing.T) {
	arrived, paid := make(chan struct{}), make(chan struct{})
	shop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost {
			close(arrived)
			<-paid
		}
		fmt.Fprint(w, "Shop")
	}))
	defer shop.Close()
	pay := sync.OnceFunc(func() { close(paid) })
	defer pay()
	at := freeNodePorts(t, 1)[0]
	args := fmt.Sprintf("--handover --shop %s --open /pay --ticketingd %s --data-dir %s --listen %s --metrics %s",
		shop.URL, productPath(t), t.TempDir(), daemon.Loopback(at.Client), daemon.Loopback(at.Admin))
	old := startGate(t, args)
	buyer := old.enter()
	receipt := make(chan string, 1) // for the one payment
	go func() {                     // ends with the payment
		defer close(receipt)
		response, err := http.Post(old.printed("room")+"/pay", "text/plain", strings.NewReader("1"))
		if err != nil {
			return
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		receipt <- string(body)
	}()
	<-arrived

	old.Signal(os.Interrupt)
	eventually(t, "the main process has exited", realtime.Hang, func() bool { return !runs(old.PID) })
	successor := startGate(t, args)
	wantPage(t, buyer.Visit("/"), "Shop")
	successor.enter()
	pay()
	if got := <-receipt; got != "Shop" {
		t.Errorf("the payment got %q: %s", got, old.Log())
	}
	<-old.Exited() // once the worker has closed its output too
	if successor.printed("dashboard") != old.printed("dashboard") {
		t.Errorf("the dashboard has moved: %s", successor.Log())
	}
	successor.stop()
}

func TestGateKeepsItsLimitPerAddress(t *testing.T) {
	args := ownServerArgs(t) + " --rate 5/s --open-at +1h --places-per-address 1 --data-dir " + t.TempDir()
	first := startGate(t, args)
	awaitPlace(t, first.join(), "countdown")
	first.stop()
	neighbor := startGate(t, args).browser("")
	if got := neighbor.Visit("/"); !strings.Contains(got.Body, `"shared_address":true`) {
		t.Errorf("after a restart, a second buyer from the address got %+v", got.Place())
	}
}

func TestGateServesDuringItsStopDelay(t *testing.T) {
	g := startGate(t, ownServerArgs(t)+" --stop-delay 1h")
	buyer := g.enter()
	if got := buyer.Send("GET", "/.gate/health").Status; got != 200 {
		t.Errorf("the health check before the signal: %d", got)
	}
	g.Signal(syscall.SIGTERM)
	g.awaitLog("stopping after a delay")
	if got := buyer.Send("GET", "/.gate/health").Status; got != 503 {
		t.Errorf("the health check during the delay: %d", got)
	}
	stranger := *buyer
	stranger.Cookie = ""
	if got := stranger.Send("GET", "/", "User-Agent: GoogleHC/1.0").Status; got != 503 {
		t.Errorf("a balancer's check of the home page during the delay: %d", got)
	}
	wantPage(t, buyer.Visit("/"), "Shop")
	wantPage(t, g.enter().Visit("/"), "Shop")
	g.Signal(syscall.SIGTERM)
	eventually(t, "a second signal has ended the gate", realtime.Hang, func() bool { return !g.Alive() })
}

// systemd does not restart after exitUsage, which is also the exit code of a Go program that crashes.
func TestGateCrashIsNoUsageError(t *testing.T) {
	for _, flags := range []string{"", " --handover"} {
		g := startGate(t, "--off --forward-auth"+flags)
		g.Signal(syscall.SIGABRT)
		<-g.Exited()
		if err := g.EndedByItself(); err == nil || !strings.Contains(err.Error(), "signal: abort") {
			t.Errorf("%q: %v", flags, err)
		}
	}
}
