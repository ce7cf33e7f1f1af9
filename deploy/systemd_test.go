//go:build systemd

package deploy

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"
)

// maxClosed is how long a restart may keep the gate from serving.
const maxClosed = 5 * time.Second

// unitShop has an endless download at /open/stream, and payments at /open/pay that last until the test completes them.
type unitShop struct {
	*httptest.Server
	paying, paid chan struct{}
}

func newUnitShop() *unitShop {
	s := &unitShop{paying: make(chan struct{}), paid: make(chan struct{})}
	s.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/open/stream":
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		case "/open/pay":
			s.paying <- struct{}{}
			<-s.paid
		}
		fmt.Fprint(w, "the shop")
	}))
	return s
}

// pay starts a payment through the gate. The result completes it, and checks that the buyer gets the response.
func (s *unitShop) pay(t *testing.T) (complete func()) {
	var buyer sync.WaitGroup
	var page string
	buyer.Go(func() { page = fetch(http.MethodPost, "/open/pay") }) // until complete
	<-s.paying
	return func() {
		s.paid <- struct{}{}
		buyer.Wait()
		if page != "the shop" {
			t.Errorf("the payment got %q", page)
		}
	}
}

// fetch returns the page that a new connection gets from the gate, or the error.
func fetch(method, path string) string {
	request, _ := http.NewRequest(method, room+path, http.NoBody) // both are valid
	request.Close = true
	response, err := (&http.Client{Timeout: time.Minute}).Do(request)
	if err != nil {
		return err.Error()
	}
	defer response.Body.Close()
	page, _ := io.ReadAll(response.Body) // a short page does not match
	return string(page)
}

func awaitGate(t *testing.T) {
	t.Helper()
	await(t, "the gate serves", func() bool { return fetch(http.MethodGet, "/open/") == "the shop" })
}

// runbook runs a command in the shell that the runbook sets up for a gate's own server.
func runbook(t *testing.T, command, want string) {
	t.Helper()
	exports := regexp.MustCompile(`(?m)^    export .*$`).FindAllString(string(read(t, manual+"RUNBOOK.md")), 1)
	if got := run(t, "sh", "-c", strings.Join(append(exports, command), "\n")); !strings.Contains(got, want) {
		t.Errorf("%s: want %q in %s", command, want, got)
	}
}

// operateUnits runs in the container. Each part installs the package, and purges it.
func operateUnits(t *testing.T) {
	defer func() {
		if t.Failed() {
			t.Log(run(t, "journalctl", "--no-pager", "--lines", "150", "--unit", "ticketing*"))
		}
	}()
	shop := newUnitShop()
	flags := "--shop " + shop.URL + " --rate 5/s --open /open/"
	t.Run("upgrade", func(t *testing.T) { upgrade(t, flags) })
	t.Run("services", func(t *testing.T) { operateServices(t, shop, flags) })
	t.Run("three hosts", followThreeHosts)
	t.Run("guides", followGateGuides)
	t.Run("large", followLargeSales)
	t.Run("volumes", func(t *testing.T) { useVolumes(t, flags) })
}

func operateServices(t *testing.T, shop *unitShop, flags string) {
	install(t, newVersion)
	defer purge(t)
	t.Run("ticketingd", operateDaemon)
	t.Run("another data_dir", moveDataDir)

	fails(t, "systemctl start "+gateUnit, "failed")
	await(t, "a gate without flags stays down", func() bool { return property(t, gateUnit, "ActiveState") == "failed" })

	write(t, "/etc/ticketing/page.html", `{{define "logo"}}Our logo{{end}}`)
	flags += " --template /etc/ticketing/page.html"
	setFlags(t, flags)
	run(t, "systemctl", "enable", "--now", gateUnit)
	semaphore(t, "show door")
	if err := enter(room); err != nil {
		t.Fatal(err)
	}
	t.Run("runbook and template", operateSale)
	t.Run("signals", signalGate)
	t.Run("restart", func(t *testing.T) { restartGate(t, shop) })
	runbook(t, "ticketing semaphore show door", "30/m")
	runbook(t, "ticketing semaphore show door", "paused")
	t.Run("typing errors", func(t *testing.T) { mistypeFlags(t, flags) })
	t.Run("codes", func(t *testing.T) { rewriteCodes(t, flags) })
	t.Run("backup", backUpAndRecover)
	t.Run("calendar", func(t *testing.T) { editCalendar(t, shop.URL) })
	t.Run("port 80", func(t *testing.T) { listenOnPort80(t, flags) })
	t.Run("Unix socket", func(t *testing.T) { reachUnixSocket(t, shop.Config.Handler) })
	applyFlags(t, flags)
	setFlags(t, flags+" --off")
	t.Run("restart with --off", func(t *testing.T) { restartGate(t, shop) })
	t.Run("stop", func(t *testing.T) { stopGate(t, shop) })
}

func operateDaemon(t *testing.T) {
	const unit = nodeUnit
	token := strings.TrimSpace(string(read(t, "/etc/ticketing/client-tokens")))
	lock(t, token)
	before := property(t, unit, "MainPID")
	run(t, "systemctl", "reload", unit)
	lock(t, token)
	if after := property(t, unit, "MainPID"); after != before {
		t.Errorf("a reload replaced process %s with %s", before, after)
	}
	const defaultStartLimit = 5 // in 10 s
	for crashes := 1; crashes <= defaultStartLimit+1; crashes++ {
		run(t, "systemctl", "kill", "--signal", "ABRT", unit)
		await(t, "ticketingd is back", func() bool {
			return property(t, unit, "NRestarts") == fmt.Sprint(crashes) && property(t, unit, "ActiveState") == "active"
		})
	}
}

func operateSale(t *testing.T) {
	runbook(t, "ticketing semaphore set door --rate 30/m", "30/m")
	runbook(t, "ticketing semaphore pause door", "paused")
	runbook(t, "curl -s http://$ADMIN_BIND/metrics", `semaphore="door"`)
	await(t, "the audit log has the admission", func() bool {
		out, _ := exec.Command("ticketing", "audit", "/var/lib/ticketing-gate/audit").Output() // fails while it is empty
		return strings.Contains(string(out), "door#")
	})
	runbook(t, "ticketing audit $AUDIT_DIR", "door#")
	page := run(t, "curl", "-sL", "--cookie", "", "--header", "Sec-Fetch-Mode: navigate", "--header", "Accept: text/html", room)
	if !strings.Contains(page, "Our logo") {
		t.Errorf("the waiting page lacks the template: %s", page)
	}
	if seen := run(t, "nsenter", "--mount", "--target", property(t, gateUnit, "MainPID"), "ls", "/etc/ticketing"); seen != "page.html\n" {
		t.Errorf("in /etc/ticketing, the gate sees %q", seen)
	}
}

func signalGate(t *testing.T) {
	before := property(t, gateUnit, "MainPID")
	run(t, "systemctl", "kill", "--signal", "HUP", gateUnit)
	await(t, "the gate has had the signal", func() bool {
		return strings.Contains(run(t, "journalctl", "--unit", gateUnit), "SIGHUP is ignored")
	})
	awaitGate(t)
	if after := property(t, gateUnit, "MainPID"); after != before {
		t.Errorf("SIGHUP replaced process %s with %s", before, after)
	}

	for _, kill := range [][2]string{{"ABRT", "all"}, {"KILL", "all"}, {"KILL", "main"}, {"TERM", "main"}} {
		before := property(t, gateUnit, "InvocationID")
		run(t, "systemctl", "kill", "--signal", kill[0], "--kill-who", kill[1], gateUnit)
		await(t, fmt.Sprint("systemd restarts the gate after ", kill), func() bool { return property(t, gateUnit, "InvocationID") != before })
		awaitGate(t)
	}
}

func restartGate(t *testing.T, shop *unitShop) {
	stream, err := http.Get(room + "/open/stream")
	if err != nil {
		t.Fatal(err)
	}
	defer stream.Body.Close()
	defer shop.pay(t)()
	began := time.Now()
	run(t, "systemctl", "restart", gateUnit)
	awaitGate(t)
	closed := time.Since(began)
	t.Logf("the new gate served after %v", closed.Round(time.Millisecond))
	if closed > maxClosed {
		t.Errorf("want at most %v", maxClosed)
	}
	if _, err := io.ReadAll(stream.Body); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the stream ended with %v", err)
	}
}

func stopGate(t *testing.T, shop *unitShop) {
	complete := shop.pay(t)
	run(t, "systemctl", "stop", "--no-block", gateUnit)
	await(t, "the port is closed", func() bool { return fetch(http.MethodGet, "/open/") != "the shop" })
	if state := property(t, gateUnit, "ActiveState"); state != "deactivating" {
		t.Errorf("during a payment, the unit is %s", state)
	}
	complete()
	await(t, "the unit has stopped", func() bool { return property(t, gateUnit, "ActiveState") == "inactive" })
	await(t, "no process is left", func() bool {
		return !strings.Contains(run(t, "systemd-cgls", "--no-pager", "--full"), "/usr/bin/ticketing gate")
	})
}
