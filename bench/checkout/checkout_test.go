package main

import (
	"errors"
	"io"
	"net"
	"regexp"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/checkout/job"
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
		return outcome{Report: job.Report{Orders: orders, Probes: probes}}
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
	const want = `| title | PostgreSQL / MariaDB | orders/s | first ÷ this | p99, ms | connections | overtaken, % | unrelated query, ms |
| --- | --- | --- | --- | --- | --- | --- | --- |
| hot | a | 6 | – | 750 | 1 | 0.0 | 2.0 |
|  | b | 6 | 1.25 / 1.00 | 3000 / 750 | 2 / 1 | 0.0 | – / 2.0 |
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

func TestPlanVariesThePermits(t *testing.T) {
	o := options{permits: []int{4}, only: *regexp.MustCompile("^256.*permits, conditional")}
	for _, list := range []string{"", "0", "4,", "65", "four"} {
		if permitsInto(&o.updatePermits)(list) == nil {
			t.Errorf("%q was accepted", list)
		}
	}
	if err := permitsInto(&o.updatePermits)("2,32"); err != nil {
		t.Fatal(err)
	}
	got := plan(o)
	want := job.Method{Lock: job.Permit, Sale: job.Conditional, Permits: 32, Pool: 33}
	if len(got) != 1 || len(got[0].sides) != 2 || got[0].sides[1].method != want {
		t.Errorf("got %+v", got)
	}
}

func TestAbridgedKeepsThePermitsAndTheirRival(t *testing.T) {
	all := plan(options{permits: []int{4}, updatePermits: []int{8}, only: *regexp.MustCompile("^16 buyers, Go")})
	got := abridged(all)[0].sides
	if len(got) != 2 || got[0].name != "4 permits, row lock" || got[1].name != "row lock" {
		t.Errorf("got %+v", got)
	}
	if second := all[0].sides[1].name; second != "exclusive key, fence" {
		t.Errorf("the full table's second side became %q", second)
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
