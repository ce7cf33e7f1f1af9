package cli

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

const (
	gateSecret     = "a-gate-secret-for-tests"
	gateAdminToken = "an-admin-token-for-tests"
)

type gateProcess struct {
	*daemon.Process
	t *testing.T
}

func standInShop(t *testing.T) (*gatetest.Shop, string) {
	shop := gatetest.NewShop()
	server := httptest.NewServer(shop)
	t.Cleanup(server.Close)
	return shop, server.URL
}

func productPath(t *testing.T) string {
	t.Helper()
	bin, err := product()
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

// startGate runs the command as a process, and waits until it serves. Unless args name a data
// directory, the gate has a new one.
func startGate(t *testing.T, args string, env ...string) gateProcess {
	t.Helper()
	args = "--data-dir " + t.TempDir() + " " + args
	env = append(env, exitPromptly)
	p, err := launch.Gate(t.Context(), daemon.Options{Bin: os.Args[0], Args: strings.Fields(args), Env: append(env, asProgram+"=1")})
	if err != nil {
		t.Fatal(err)
	}
	return endWithTest(t, p)
}

// endWithTest lets the gate stop its server, which would otherwise still be writing when the test's
// directories are removed.
func endWithTest(t *testing.T, p *daemon.Process) gateProcess {
	t.Cleanup(func() { _ = p.Stop() }) // it may have ended, and is killed if it does not stop
	return gateProcess{p, t}
}

func (g gateProcess) printed(name string) string { return launch.Printed(g.Process, name) }

func (g gateProcess) awaitLog(text string) {
	g.t.Helper()
	eventually(g.t, "the gate says: "+text, realtime.Hang, func() bool { return strings.Contains(g.Log(), text) })
}

// adminToken returns the token that the gate has generated, or else gateAdminToken.
func (g gateProcess) adminToken() string {
	g.t.Helper()
	if g.printed("token file") == "" {
		return gateAdminToken
	}
	token, err := os.ReadFile(g.printed("token file"))
	if err != nil {
		g.t.Fatalf("%v: %s", err, g.Log())
	}
	return strings.TrimSpace(string(token))
}

// operate runs a command against the gate's own server.
func (g gateProcess) operate(want, command string) {
	g.t.Helper()
	operator := console{"TICKETING_ADMIN_TOKEN": g.adminToken()}
	operator.exits(g.t, exitGood, want, command+" --admin "+strings.TrimSuffix(g.printed("dashboard"), "/"))
}

func (g gateProcess) browser(cookie string) *gatetest.Browser {
	return &gatetest.Browser{T: g.t, URL: g.printed("room"), Cookie: cookie}
}

// join returns a buyer who has a place or a permit. A loaded machine may cause an outage first.
func (g gateProcess) join() *gatetest.Browser {
	b := g.browser("")
	eventually(g.t, "the buyer has joined", realtime.Hang, func() bool {
		state := b.Visit("/").Place().State
		return state != "outage" && state != "full"
	})
	return b
}

// enter returns a buyer who has a permit.
func (g gateProcess) enter() *gatetest.Browser {
	b := g.join()
	awaitPlace(g.t, b, "admitted")
	return b
}

func (g gateProcess) awaitNoServer() {
	dashboard := strings.Trim(strings.TrimPrefix(g.printed("dashboard"), "http:"), "/")
	eventually(g.t, "the gate's server is gone", realtime.Hang, func() bool {
		conn, err := net.Dial("tcp", dashboard)
		if err == nil {
			conn.Close()
		}
		return err != nil
	})
}

// serverPID finds the gate's only child, on Linux.
func (g gateProcess) serverPID() int {
	stats, _ := filepath.Glob("/proc/[0-9]*/stat")
	for _, path := range stats {
		text, _ := os.ReadFile(path)
		if fields := strings.Fields(string(text)); len(fields) > 3 && fields[3] == strconv.Itoa(g.PID) {
			pid, _ := strconv.Atoi(fields[0])
			return pid
		}
	}
	g.t.Fatal("the gate has no child")
	return 0
}

func awaitPlace(t *testing.T, b *gatetest.Browser, state string) (p gatetest.Place) {
	t.Helper()
	eventually(t, "the buyer is "+state, realtime.Hang, func() bool {
		p = b.Poll()
		return p.State == state
	})
	return p
}

func wantPage(t *testing.T, r gatetest.Response, text string) {
	t.Helper()
	if r.Status != http.StatusOK || !strings.Contains(r.Body, text) {
		t.Fatalf("got %d %v, want the page %q", r.Status, r.Header, text)
	}
}

func TestGateWithItsOwnServer(t *testing.T) {
	_, shop := standInShop(t)
	g := startGate(t, "--rate 50/s --shop "+shop+" --ticketingd "+productPath(t))
	g.awaitLog("90000 visits at a time, but the capacity is 50000")
	inside := g.enter()
	wantPage(t, inside.Visit("/"), "Shop")
	g.operate("paused", "semaphore pause door")
	waiting := g.join()
	awaitPlace(t, waiting, "paused")

	g.Signal(syscall.SIGHUP)
	g.awaitLog("SIGHUP is ignored")
	wantPage(t, inside.Visit("/"), "Shop")

	g.Signal(syscall.SIGTERM)
	<-g.Exited()
	if err := g.EndedByItself(); err != nil {
		t.Errorf("%v: %s", err, g.Log())
	}
	g.awaitNoServer()
}

func TestKilledGateLeavesNoServerInTheWayOfTheNext(t *testing.T) {
	t.Parallel()
	args := ownServerArgs(t) + " --data-dir " + t.TempDir()
	g := startGate(t, args)
	g.operate("paused", "semaphore pause door")
	g.Kill()
	g.awaitNoServer()
	awaitPlace(t, startGate(t, args).join(), "paused")
}

func TestKilledGateLosesNothing(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("finds the gate's child in /proc")
	}
	_, shop := standInShop(t)
	dir := filepath.Join(t.TempDir(), "new")
	args := fmt.Sprintf("--shop %s --ticketingd %s --data-dir %s --visit 1h", shop, productPath(t), dir)
	g := startGate(t, args+" --capacity 1", "TICKETING_ADMIN_TOKEN="+gateAdminToken)
	inside, first, second := g.enter(), g.join(), g.join()
	before := awaitPlace(t, second, "waiting")

	secret, _ := os.ReadFile(filepath.Join(dir, "gate-secret"))
	server := g.serverPID()
	commandLine, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", server))
	for _, hidden := range []string{strings.TrimSpace(string(secret)), gateAdminToken} {
		if strings.Contains(g.Log()+string(commandLine), hidden) {
			t.Errorf("%q is in the log or on a command line: %s", hidden, g.Log())
		}
	}
	if info, err := os.Stat(filepath.Join(dir, "gate-secret")); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the secret's file: %v, %v", info, err)
	}
	g.Kill()
	eventually(t, "the server's last thread has released the data directory", realtime.Hang, func() bool {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*", server))
		return len(threads) <= 1 && !runs(server)
	})

	console{}.exits(t, exitBad, "no gate with a server of its own is running", "semaphore show door --data-dir "+dir)
	g = startGate(t, args, "TICKETING_ADMIN_TOKEN="+gateAdminToken)
	console{}.exits(t, exitGood, "Hello", "semaphore set door --message Hello --data-dir "+dir)
	console{}.exits(t, exitGood, "ready", "status --data-dir "+dir)
	wantPage(t, g.browser(inside.Cookie).Visit("/"), "Shop")
	awaitPlace(t, g.browser(first.Cookie), "waiting")
	if after := awaitPlace(t, g.browser(second.Cookie), "waiting"); after.ID != before.ID || *after.Ahead != 1 {
		t.Errorf("the place was %+v, and is %+v", before, after)
	}
	g.Stop()
}

func TestCheckoutSurvivesTheLeaderAndAGate(t *testing.T) {
	if testing.Short() {
		t.Skip("starts a cluster")
	}
	cluster, err := fleet.New(fleet.Options{Bin: productPath(t), Nodes: 3, Dir: t.TempDir(), HTTP: true, Env: []string{"ADMIN_TOKEN=" + gateAdminToken}})
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Kill()
	if err := cluster.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	var api, admin []string
	for _, node := range cluster.Nodes {
		api, admin = append(api, node.HTTP), append(admin, node.Admin)
	}
	shop, shopURL := standInShop(t)
	args := fmt.Sprintf("--shop %s --ticketing %s --done %s", shopURL, strings.Join(api, ","), gatetest.Done)
	env := []string{"TICKETING_GATE_SECRET=" + gateSecret, "TICKETING_CLIENT_TOKEN=" + cluster.Token, "TICKETING_ADMIN_TOKEN=" + gateAdminToken}
	doomed := startGate(t, args+" --capacity 1 --admin "+strings.Join(admin, ","), env...)
	buyer := doomed.enter()
	survivor := startGate(t, args+" --rate 100/s --admin "+strings.Join(admin, ","), env...) // must leave the capacity alone
	var queue []*gatetest.Browser
	var ids []string
	for _, g := range []gateProcess{doomed, survivor, doomed} {
		b := survivor.browser(g.join().Cookie)
		queue, ids = append(queue, b), append(ids, awaitPlace(t, b, "waiting").ID)
	}
	wantPage(t, buyer.Navigate("POST", "/cart"), "Checkout")

	var leader *fleet.Node
	eventually(t, "there is a leader", realtime.Hang, func() bool {
		leader = cluster.Leader()
		return leader != nil
	})
	leader.Kill()
	doomed.Kill()
	buyer = survivor.browser(buyer.Cookie)
	if r := buyer.Send("POST", "/order"); r.Status != http.StatusSeeOther || len(shop.Orders()) != 1 {
		t.Fatalf("the order got %d, and the shop has %d", r.Status, len(shop.Orders()))
	}
	for i, b := range queue {
		eventually(t, fmt.Sprint("waiter ", i, " has its place"), realtime.Hang, func() bool {
			p := b.Poll()
			if p.Ended != "" {
				t.Fatalf("waiter %d has lost its place: %+v", i, p)
			}
			return p.ID == ids[i] && p.Ahead != nil && *p.Ahead == i
		})
	}
	for _, next := range queue {
		wantPage(t, buyer.Visit("/thanks?order=1"), "Thank you")
		awaitPlace(t, next, "admitted")
		buyer = next
	}
}

func TestGateStartsDuringAnOutage(t *testing.T) {
	t.Parallel()
	_, shop := standInShop(t)
	at := freeNodePorts(t, 1)[0]
	args := fmt.Sprintf("--shop %s --ticketing %s --admin %s --rate 5/s", shop, daemon.Loopback(at.HTTP()), daemon.Loopback(at.Admin))
	g := startGate(t, args+" --open /static/", "TICKETING_GATE_SECRET="+gateSecret, "TICKETING_ADMIN_TOKEN="+gateAdminToken)
	wantPage(t, g.browser("").Visit("/static/shop.css"), "body")
	g.awaitLog("warning: http://" + daemon.Loopback(at.HTTP()) + ": ")
	g.awaitLog("connection refused; check that ticketingd runs with --http-bind")
	lockServer(t, at, "HTTP_BIND="+daemon.Loopback(at.HTTP()), "ADMIN_TOKEN="+gateAdminToken)
	wantPage(t, g.enter().Visit("/"), "Shop")

	existing := fmt.Sprintf("gate --listen 127.0.0.1:0 --shop %s --ticketing %s ", shop, daemon.Loopback(at.HTTP()))
	c := console{"TICKETING_GATE_SECRET": gateSecret}
	c.exits(t, exitUsage, "above the server's longest lease", existing+"--visit 31m")
	c.exits(t, exitBad, `no semaphore "dor"`, existing+"--semaphore dor")
	c.exits(t, exitBad, "TICKETING_ADMIN_TOKEN", existing+"--rate 1/s --admin "+daemon.Loopback(at.Admin))
}

func TestGateMistakes(t *testing.T) {
	t.Parallel()
	_, shop := standInShop(t)
	free := daemon.Loopback(freeNodePorts(t, 1)[0].Client)
	c, start := console{"HOME": t.TempDir()}, "gate --listen 127.0.0.1:0 --ticketingd "+productPath(t)+" --shop "+shop
	c.exits(t, exitUsage, "give the shop's address", "gate")
	c.exits(t, exitUsage, "only scheme, host and port", "gate --shop "+shop+"/club/gig")
	c.exits(t, exitUsage, "the gate's own address", "gate --shop "+free+" --listen "+free)
	c.exits(t, exitBad, "--listen: listen tcp4", "gate --shop "+free+" --listen "+strings.TrimPrefix(shop, "http://"))
	c.exits(t, exitUsage, "must be a time with a zone", start+" --open-at 2031-01-10T10:00")
	c.exits(t, exitUsage, "--shuffle needs --open-at", start+" --shuffle")
	c.exits(t, exitUsage, "longest lease", start+" --visit 3h")
	c.exits(t, exitUsage, "must be N/s or N/m", start+" --rate fast")
	c.exits(t, exitBad, "port in use", start+" --admin "+strings.TrimPrefix(shop, "http://"))
	c.exits(t, exitUsage, "cannot find the server", start+" --ticketingd no-such-program")
	console{"TICKETING_GATE_SECRET": "short"}.exits(t, exitUsage, "at least 16 bytes", start)

	off := startGate(t, "--off --ticketingd no-such-program --shop "+free)
	if r := off.browser("").Visit("/"); r.Status != http.StatusBadGateway || !strings.Contains(off.Log(), "check --shop") {
		t.Errorf("a shop that is down gives %d and %s", r.Status, off.Log())
	}
}

func TestDeployedGateMetricsExist(t *testing.T) {
	var exposed string
	for _, flags := range []string{"", " --data-dir " + t.TempDir() + " --rooms " + writeCalendar(t, "rock,/rock/,,,,")} {
		g := startGate(t, ownServerArgs(t)+flags)
		monitoring := &gatetest.Browser{T: t, URL: strings.TrimSuffix(g.printed("metrics"), "/metrics")}
		exposed += monitoring.Send("GET", "/metrics").Body
		g.stop()
	}
	for _, file := range []string{"../../../deploy/alerts.yml", "../../../deploy/alerts_test.yml", "../../../deploy/grafana.json"} {
		content, err := os.ReadFile(file)
		names := regexp.MustCompile(`\bticketing_gate_\w+`).FindAllString(string(content), -1)
		if len(names) == 0 {
			t.Errorf("%s uses no metric of the gate: %v", file, err)
		}
		for _, name := range names {
			if !regexp.MustCompile(`(?m)^` + name + `[ {]`).MatchString(exposed) {
				t.Errorf("%s: the gate has no metric %s", file, name)
			}
		}
	}
}

func TestGateTemplateEncodings(t *testing.T) {
	const block = `{{define "logo"}}é{{end}}`
	var utf16 []byte
	for _, r := range "\ufeff" + block {
		utf16 = append(utf16, byte(r), byte(r>>8))
	}
	f := gateFlags{forwardAuth: true, template: filepath.Join(t.TempDir(), "page.html")}
	f.config.Visit, f.config.MaxConnections = time.Minute, 1
	read := func(content string) error {
		if err := os.WriteFile(f.template, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		return f.complete()
	}
	// Any text beside the blocks, even a byte order mark, would replace the whole page.
	for _, content := range []string{block, "\ufeff" + block, block + "\x1a", string(utf16)} {
		if err := read(content); err != nil || f.config.Template != block {
			t.Errorf("%q is read as %q, %v", content, f.config.Template, err)
		}
	}
	if err := read("<p>\ncaf\xe9"); err == nil || !strings.Contains(err.Error(), "line 2: unknown encoding") {
		t.Errorf("Latin-1: %v", err)
	}
	if err := read("\r\n"); err == nil || !strings.Contains(err.Error(), "is empty") {
		t.Errorf("an empty file: %v", err)
	}
}
