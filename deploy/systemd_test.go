//go:build systemd

package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

const (
	// booted is set in the container, where the test's directory is at testDir.
	booted  = "TICKETING_TEST_BOOTED"
	testDir = "/test"

	bootTimeout = 10 * time.Minute
	// maxClosed is how long a restart may keep the gate from serving.
	maxClosed = 5 * time.Second

	gateUnit = "ticketing-gate.service"
	room     = "http://127.0.0.1:8080"
)

const testUnit = `[Unit]
SuccessAction=exit
FailureAction=exit

[Service]
Type=oneshot
Environment=` + booted + `=1
WorkingDirectory=` + testDir + `
ExecStart=` + testDir + `/test -test.run=^TestUnitsUnderSystemd$$ -test.v
StandardOutput=file:` + testDir + `/report
`

// TestUnitsUnderSystemd boots a container with a network of its own, installs the package, and operates both units in it.
func TestUnitsUnderSystemd(t *testing.T) {
	if os.Getenv(booted) != "" {
		operateUnits(t)
		return
	}
	dir, mounts := t.TempDir(), t.TempDir()
	release(t, "..", "1.0.0", dir)
	run(t, "cp", os.Args[0], filepath.Join(dir, "test"))
	run(t, "cp", "../docs/RUNBOOK.md", dir)
	write(t, filepath.Join(dir, "test.service"), testUnit)

	// The container shares only /usr with this machine, under an overlay. The mounts end with the namespace.
	const boot = `
		mount -t tmpfs none "$1"
		mount -t tmpfs none /run
		cd "$1"
		mkdir -p above work root/usr root/etc/systemd/system root/var/lib/dpkg
		mount -t overlay overlay -o lowerdir=/usr,upperdir=above,workdir=work root/usr
		ln -s usr/bin usr/sbin usr/lib usr/lib64 root
		cp /usr/share/base-passwd/passwd.master root/etc/passwd
		cp /usr/share/base-passwd/group.master root/etc/group
		cp "$2/test.service" root/etc/systemd/system
		systemd-id128 new >root/etc/machine-id
		exec systemd-nspawn --quiet --boot --register=no --keep-unit --private-network --link-journal=no --console=read-only \
			--directory=root --bind="$2:$3" -- systemd.unit=test.service systemd.show_status=false`
	ctx, cancel := context.WithTimeout(t.Context(), bootTimeout)
	defer cancel()
	container := exec.CommandContext(ctx, "unshare", "--mount", "sh", "-ec", boot, "sh", mounts, dir, testDir)
	container.Cancel = func() error { return container.Process.Signal(syscall.SIGTERM) }
	console, err := container.CombinedOutput()
	report, _ := os.ReadFile(filepath.Join(dir, "report")) // missing if the boot failed
	t.Logf("in the container:\n%s", report)
	if err != nil || !strings.HasSuffix(string(report), "\nPASS\n") {
		t.Errorf("systemd-nspawn: %v\n%s", err, console)
	}
}

func write(t *testing.T, path, content string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
}

func await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !condition(); <-time.After(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("not within a minute: " + what)
		}
	}
}

func property(t *testing.T, unit, name string) string {
	t.Helper()
	return strings.TrimSpace(run(t, "systemctl", "show", "--value", "--property", name, unit))
}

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
	exports := regexp.MustCompile(`(?m)^    export .*$`).FindAllString(string(read(t, "RUNBOOK.md")), -1)
	if got := run(t, "sh", "-c", strings.Join(append(exports, command), "\n")); !strings.Contains(got, want) {
		t.Errorf("%s: want %q in %s", command, want, got)
	}
}

func operateUnits(t *testing.T) {
	defer func() {
		if t.Failed() {
			t.Log(run(t, "journalctl", "--no-pager", "--lines", "150", "--unit", "ticketing*"))
		}
	}()
	run(t, "dpkg", "--force-depends", "--install", "ticketing_1.0.0_"+runtime.GOARCH+".deb")
	t.Run("ticketingd", operateDaemon)

	_ = exec.Command("systemctl", "start", gateUnit).Run() // which may return before the gate fails
	await(t, "a gate without flags stays down", func() bool { return property(t, gateUnit, "ActiveState") == "failed" })

	shop := newUnitShop()
	write(t, "/etc/ticketing/page.html", `{{define "logo"}}Our logo{{end}}`)
	flags := "--shop " + shop.URL + " --rate 5/s --open /open/ --template /etc/ticketing/page.html"
	write(t, "/etc/ticketing/gate.conf", `GATE_FLAGS="`+flags+`"`)
	run(t, "systemctl", "enable", "--now", gateUnit)
	awaitGate(t)
	if err := enter(room); err != nil {
		t.Fatal(err)
	}
	t.Run("runbook and template", operateSale)
	t.Run("signals", signalGate)
	t.Run("restart", func(t *testing.T) { restartGate(t, shop) })
	runbook(t, "ticketing semaphore show door", "30/m")
	runbook(t, "ticketing semaphore show door", "paused")
	write(t, "/etc/ticketing/gate.conf", `GATE_FLAGS="`+flags+` --off"`)
	t.Run("restart with --off", func(t *testing.T) { restartGate(t, shop) })
	t.Run("stop", func(t *testing.T) { stopGate(t, shop) })
}

func operateDaemon(t *testing.T) {
	const unit = "ticketingd.service"
	token := strings.TrimSpace(string(read(t, "/etc/ticketing/client-tokens")))
	lock(t, token)
	before := property(t, unit, "MainPID")
	run(t, "systemctl", "reload", unit)
	lock(t, token)
	if after := property(t, unit, "MainPID"); after != before {
		t.Errorf("a reload replaced process %s with %s", before, after)
	}
	run(t, "systemctl", "kill", "--signal", "ABRT", unit)
	await(t, "ticketingd is back", func() bool {
		return property(t, unit, "NRestarts") == "1" && property(t, unit, "ActiveState") == "active"
	})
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
