package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/examples/shop/bot"
)

const patience = 3 * time.Minute

var serverProgram func() (string, error)

// TestMain lets the test binary double as the shop, so that web servers are processes of their own.
func TestMain(m *testing.M) {
	if os.Getenv("RUN_AS_SHOP") != "" {
		main()
		return
	}
	dir, err := os.MkdirTemp("", "shop-test")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	serverProgram = sync.OnceValues(func() (string, error) { return findServer(context.Background(), dir) })
	m.Run()
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func eventually(t testing.TB, what string, done func() bool) {
	t.Helper()
	for deadline := time.Now().Add(patience); !done(); <-time.After(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("timed out waiting for %s", what)
		}
	}
}

// A deployment is a node and a database. The embedded sale gives a test its own access to both.
type deployment struct {
	sale
	t    testing.TB
	node *node
}

func deploy(t testing.TB) *deployment {
	t.Helper()
	return deployOn(t, filepath.Join(t.TempDir(), "db"))
}

func deployOn(t testing.TB, database string) *deployment {
	t.Helper()
	program, err := serverProgram()
	must(t, err)
	d := &deployment{t: t}
	d.config = config{name: "concert", capacity: 1, database: database, clientToken: rand.Text(), adminToken: rand.Text()}
	d.node, err = startNode(context.Background(), program, d.config)
	must(t, err)
	t.Cleanup(d.node.kill)
	d.ticketing, d.admin = d.node.http, d.node.admin
	d.reservations, err = reservation.New(d.ticketing, reservation.Options{Token: d.clientToken, RetryFor: patience})
	must(t, err)
	d.operator, err = reservation.NewAdmin(d.admin, reservation.Options{Token: d.adminToken, RetryFor: patience})
	must(t, err)
	d.store, err = openStore(t.Context(), database, d.name)
	must(t, err)
	t.Cleanup(func() { d.store.db.Close() })
	return d
}

func (d *deployment) webServer(flags string) (url string, p *process) {
	d.t.Helper()
	args := append(strings.Fields(flags), "-ticketing", d.ticketing, "-admin", d.admin, "-database", d.database)
	return startShop(d.t, args, "TICKETING_CLIENT_TOKEN="+d.clientToken, "TICKETING_ADMIN_TOKEN="+d.adminToken)
}

// A process is a running shop.
type process struct {
	cmd     *exec.Cmd
	logFile string
	exited  chan struct{}
	exitErr error // valid once exited is closed
}

// startShop returns once the shop listens. Its only variables are env, and a PATH with ticketingd.
func startShop(t testing.TB, args []string, env ...string) (url string, p *process) {
	t.Helper()
	server, err := serverProgram()
	must(t, err)
	dir := t.TempDir()
	log, err := os.Create(filepath.Join(dir, "log"))
	must(t, err)
	defer log.Close()

	p = &process{cmd: exec.Command(os.Args[0], append(args, "-listen", "127.0.0.1:0")...), logFile: log.Name(), exited: make(chan struct{})}
	p.cmd.Env = append(env, "RUN_AS_SHOP=1", "PATH="+filepath.Dir(server), "TMPDIR="+dir)
	p.cmd.Stdout, p.cmd.Stderr = log, log
	p.cmd.SysProcAttr = nodeAttributes()
	must(t, p.cmd.Start())
	go func() { // ends with the shop
		p.exitErr = p.cmd.Wait()
		close(p.exited)
	}()
	t.Cleanup(func() {
		p.stop()
		if t.Failed() {
			t.Logf("web server:\n%.3000s", p.log())
		}
	})
	return p.awaitURL(t), p
}

func (p *process) awaitURL(t testing.TB) string {
	t.Helper()
	var match []string
	eventually(t, "the web server", func() bool {
		select {
		case <-p.exited:
			t.Fatalf("the shop has ended: %v", p.exitErr)
		default:
		}
		match = regexp.MustCompile(`Shop: +(\S+)\n`).FindStringSubmatch(p.log())
		return match != nil
	})
	return match[1]
}

func (p *process) log() string {
	text, _ := os.ReadFile(p.logFile)
	return string(text)
}

// stop interrupts the shop, and returns how it has ended.
func (p *process) stop() error {
	_ = p.cmd.Process.Signal(os.Interrupt) // it may have ended
	timeout := time.AfterFunc(patience, func() { _ = p.cmd.Process.Kill() })
	defer timeout.Stop()
	<-p.exited
	return p.exitErr
}

// A visitor is a bot that a test steers.
type visitor struct {
	*bot.Bot
	t testing.TB
}

func newVisitor(t testing.TB, url string) visitor { return visitor{bot.New(0, []string{url}, 0), t} }

// anotherWindow returns the same buyer in a second window, which shows what this one does.
func (v visitor) anotherWindow() visitor { return visitor{new(*v.Bot), v.t} }

func (v visitor) do(action string, seats ...int) bot.View {
	ctx, cancel := context.WithTimeout(v.t.Context(), patience)
	defer cancel()
	return v.Send(ctx, action, seats)
}

func (v visitor) expect(stage string, message notice, action string, seats ...int) {
	v.t.Helper()
	if got := v.do(action, seats...); got.Stage != stage || got.Notice != string(message) {
		v.t.Fatalf("%s %v: got %+v, want stage %q and notice %q", action, seats, got, stage, message)
	}
}

func (v visitor) await(stage, action string, seats ...int) {
	v.t.Helper()
	eventually(v.t, fmt.Sprintf("stage %q", stage), func() bool { return v.do(action, seats...).Stage == stage })
}
