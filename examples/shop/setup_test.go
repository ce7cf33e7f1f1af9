package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/testkit/testenv"
)

const patience = 3 * time.Minute

var daemonProgram func() (string, error)

// TestMain lets the test binary double as the shop, so that web servers are processes that can be killed.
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
	daemonProgram = sync.OnceValues(func() (string, error) { return buildDaemon(context.Background(), dir) })
	testenv.Clear()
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

// A deployment is a cluster and a database. The embedded sale gives a test its own access to both.
type deployment struct {
	sale
	t       testing.TB
	cluster *fleet.Fleet
}

func deploy(t testing.TB, nodes int, database string) *deployment {
	t.Helper()
	program, err := daemonProgram()
	must(t, err)
	d := &deployment{t: t}
	d.config = config{name: "concert", capacity: 1, database: database, adminToken: rand.Text()}
	d.cluster, err = fleet.New(fleet.Options{Bin: program, Nodes: nodes, Dir: t.TempDir(), HTTP: true, Env: []string{"ADMIN_TOKEN=" + d.adminToken}})
	must(t, err)
	t.Cleanup(d.cluster.Kill)
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	must(t, d.cluster.Start(ctx))
	for _, node := range d.cluster.Nodes {
		d.ticketing += node.HTTP + ","
		d.admin += node.Admin + ","
	}
	d.reservations, err = reservation.New(d.ticketing, reservation.Options{Token: d.cluster.Token, RetryFor: patience})
	must(t, err)
	d.operator, err = reservation.NewAdmin(d.admin, reservation.Options{Token: d.adminToken, RetryFor: patience})
	must(t, err)
	d.store, err = openStore(ctx, database, d.name)
	must(t, err)
	t.Cleanup(func() { d.store.db.Close() })
	return d
}

func (d *deployment) webServer(flags string) (url string, p *daemon.Process) {
	d.t.Helper()
	return awaitShop(d.t, d.launch(flags))
}

// refusal returns what a web server prints that must not start.
func (d *deployment) refusal(flags string) string {
	d.t.Helper()
	p := d.launch(flags)
	eventually(d.t, "the web server's exit", func() bool {
		if strings.Contains(p.Log(), "Shop: ") {
			d.t.Fatalf("the shop has started with %s", flags)
		}
		return p.EndedByItself() != nil
	})
	return p.Log()
}

func (d *deployment) launch(flags string) *daemon.Process {
	d.t.Helper()
	return launchShop(d.t, append(strings.Fields(flags), "-ticketing", d.ticketing, "-admin", d.admin, "-database", d.database),
		"TICKETING_CLIENT_TOKEN="+d.cluster.Token, "TICKETING_ADMIN_TOKEN="+d.adminToken)
}

func (d *deployment) killLeader() {
	d.t.Helper()
	var leader *fleet.Node
	eventually(d.t, "a leader", func() bool { leader = d.cluster.Leader(); return leader != nil })
	leader.Kill()
}

func startShop(t testing.TB, args []string) (url string, p *daemon.Process) {
	t.Helper()
	return awaitShop(t, launchShop(t, args))
}

func launchShop(t testing.TB, args []string, env ...string) *daemon.Process {
	t.Helper()
	env = append(append(os.Environ(), "RUN_AS_SHOP=1"), env...)
	p, err := daemon.Start(daemon.Options{Bin: os.Args[0], Args: append(args, "-listen", "127.0.0.1:0"), Env: env})
	must(t, err)
	t.Cleanup(func() {
		p.Stop()
		if t.Failed() {
			t.Logf("web server:\n%.3000s", p.Log())
		}
	})
	return p
}

func awaitShop(t testing.TB, p *daemon.Process) (url string, _ *daemon.Process) {
	t.Helper()
	var match []string
	eventually(t, "the web server", func() bool {
		must(t, p.EndedByItself())
		match = regexp.MustCompile(`Shop: +(\S+)\n`).FindStringSubmatch(p.Log())
		return match != nil
	})
	return match[1], p
}

// A visitor is a bot that a test steers.
type visitor struct {
	*bot
	t testing.TB
}

func newVisitor(t testing.TB, urls ...string) visitor { return visitor{newBot(0, urls, 0), t} }

// anotherWindow returns the same buyer in a second window, which shows what this one does.
func (v visitor) anotherWindow() visitor { return visitor{new(*v.bot), v.t} }

func (v visitor) do(action string, seats ...int) view {
	ctx, cancel := context.WithTimeout(v.t.Context(), patience)
	defer cancel()
	return v.send(ctx, action, seats)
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
