package main

import (
	"errors"
	"io"
	"net"
	"regexp"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
)

func TestAudit(t *testing.T) {
	for name, c := range map[string]struct {
		books books
		want  error
	}{
		"right":          {books{orders: 3, sold: 12}, nil},
		"lost update":    {books{orders: 3, sold: 8}, errOversold},
		"lost order":     {books{orders: 2, sold: 12}, errOversold},
		"negative stock": {books{orders: 3, sold: 12, least: -1}, errOversold},
	} {
		if err := c.books.audit(3, 4); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", name, err, c.want)
		}
	}
}

// orders returns transactions of one length that commit at the given times. Each was asked for at 0.
func orders(length float64, commits ...float64) []job.Order {
	var all []job.Order
	for _, at := range commits {
		all = append(all, job.Order{Begun: at - length, Committed: at, Released: at})
	}
	return all
}

func TestTable(t *testing.T) {
	turn := func(orders []job.Order, probes ...float64) outcome {
		return outcome{Orders: orders, Probes: probes}
	}
	queued, polled := &result{}, &result{}
	queued.add(turn(orders(0.25, 0.25, 0.5, 0.75), 0.001, 0.009), 0, 1)
	polled.add(turn(orders(0.25, 0.25, 0.375, 0.5, 3)), 0, 1) // the last is a starved buyer's
	queued.add(turn(orders(0.125, 0.125, 0.25), 0.002), 0, 1)
	polled.add(turn(orders(0.25, 0.25, 0.5)), 0, 1)
	w := workload{name: "hot", sides: []side{
		{name: "a", results: map[string]*result{job.PostgreSQL: queued, job.MariaDB: queued}},
		{name: "b", results: map[string]*result{job.PostgreSQL: polled, job.MariaDB: new(*queued)}},
	}}
	const want = `title.

| workload | variant | orders/s | ÷ first | p99, ms | connections | overtaken, % | unrelated query, ms |
| --- | --- | --- | --- | --- | --- | --- | --- |
| hot | a | 6 | – | 750 | 1 | 0.0 | 2.0 |
|  | b | 6 | level (0.50–2.00) / level (1.00–1.00) | 3000 / 750 | 2 / 1 | 0.0 | – / 2.0 |
`
	if got := table("title", publishedColumns, []workload{w}); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

func TestRateLeavesOutTheArrivalAndTheTail(t *testing.T) {
	if got := rate(orders(0, 0.1, 1, 1.25, 1.5, 9), 0.5, 2); got != 4 {
		t.Errorf("got %v, want 4", got)
	}
}

func TestOvertaken(t *testing.T) {
	got := overtaken([]job.Order{
		{Asked: 0, Committed: 4}, // by two, which counts once
		{Asked: 1, Committed: 3}, // within the tolerance
		{Asked: 1.005, Committed: 2},
		{Asked: 2, Committed: 5},
	})
	if got != 1 {
		t.Errorf("got %d, want 1", got)
	}
}

func TestPlanKeepsThePoolForTheRatio(t *testing.T) {
	got := plan(options{permits: 4, updatePermits: 6, only: *regexp.MustCompile("UPDATE.*durable")})
	if len(got) != 1 {
		t.Fatalf("got %+v, want one workload", got)
	}
	var names []string
	for _, s := range got[0].sides {
		names = append(names, s.name)
	}
	want := []string{"pool of 16", "6 permits, durable node", "6 permits, 3 durable nodes"}
	if !slices.Equal(names, want) {
		t.Errorf("got %q, want %q", names, want)
	}
}

func TestPlanPairsASideWithTheEarlierRelease(t *testing.T) {
	got := plan(options{old: "old", only: *regexp.MustCompile("UPDATE.*3 durable")})
	if len(got) != 1 {
		t.Fatalf("got %+v, want one workload", got)
	}
	var programs []string
	for _, s := range got[0].sides {
		programs = append(programs, s.deployment.options("new", "").Bin)
	}
	if want := []string{"old", "new"}; !slices.Equal(programs, want) {
		t.Errorf("got %q, want %q", programs, want)
	}
}

func TestOnlySidesThatUseTicketingHaveNodes(t *testing.T) {
	for _, w := range plan(options{permits: 4, updatePermits: 8, only: *regexp.MustCompile("")}) {
		if w.sides[0].method.Lock != job.None {
			t.Errorf("%s begins with %s, want the database alone", w.name, w.sides[0].name)
		}
		for _, s := range w.sides {
			usesTicketing := s.method.Lock == job.Permit || s.method.Lock == job.Fenced
			if usesTicketing != (s.deployment.nodes > 0) {
				t.Errorf("%s: %s has %d nodes", w.name, s.name, s.deployment.nodes)
			}
		}
	}
}

func TestTheDurableNodeKeepsItsPermits(t *testing.T) {
	if got := durableNode.options("", ""); !got.Durable || !slices.Contains(got.Env, "PERSIST=all") {
		t.Errorf("got %+v", got)
	}
}

func TestSplitCountsOnlyDescendants(t *testing.T) {
	got := splitOf(map[int]process{
		1:  {name: "init", cpu: 1000},
		2:  {name: "ticketingd", parent: 1, cpu: 1000},
		3:  {name: "orphan", parent: 99, cpu: 1000},
		10: {name: "checkout", parent: 1, cpu: 1, reaped: 1000},
		11: {name: "ticketingd", parent: 10, cpu: 2},
		12: {name: "ticketingd", parent: 10, cpu: 3},
		13: {name: "python", parent: 10},
		14: {name: "python", parent: 13, cpu: 7},
		15: {name: "bash", parent: 10},
		16: {name: "postgres", parent: 15, reaped: 10},
		17: {name: "postgres", parent: 16, cpu: 20},
	}, 10)
	if want := (split{nodesPart: 5, shopPart: 7, storesPart: 30, relayPart: 1}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestParseProcess(t *testing.T) {
	const line = "7 (a) (b c) S 5 7 7 0 -1 4194304 90 0 0 0 1 2 30 40"
	pid, got, err := parseProcess(line + " 20 0 1\n")
	want := process{name: "a) (b c", parent: 5, cpu: 3 * tick, reaped: 70 * tick}
	if pid != 7 || got != want || err != nil {
		t.Errorf("got %d, %+v and %v, want 7 and %+v", pid, got, err, want)
	}
	for end := range len(line) - len("40") {
		if _, _, err := parseProcess(line[:end]); err == nil {
			t.Errorf("%q was accepted", line[:end])
		}
	}
}

func TestNetworkDelaysRequestsAndPassesOnAClose(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	const delay = 20 * time.Millisecond
	var n network
	defer n.close()
	n.delay.Store(int64(delay))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	defer listener.Close()
	var roundTrips atomic.Int64
	address, err := n.route(listener.Addr().String(), &roundTrips)
	must(err)
	client, err := net.Dial("tcp", address)
	must(err)
	server, err := listener.Accept()
	must(err)
	defer server.Close()

	io.WriteString(server, "?")
	_, err = client.Read(make([]byte, 1))
	must(err)
	sent := time.Now()
	io.WriteString(client, "first ")
	io.WriteString(client, "second")
	client.Close()
	got, err := io.ReadAll(server)
	must(err)
	if took := time.Since(sent); string(got) != "first second" || took < delay {
		t.Errorf("got %q after %v, want both writes after at least %v", got, took, delay)
	}
	if roundTrips.Load() != 1 {
		t.Errorf("counted %d round trips, want 1", roundTrips.Load())
	}
}
