package main

import (
	"errors"
	"io"
	"net"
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
	queued, polled := &result{}, &result{}
	queued.add(orders(0.25, 0.25, 0.5, 0.75), 1)
	polled.add(orders(0.25, 0.25, 0.375, 0.5, 3), 1) // the last is a starved buyer's
	queued.add(orders(0.125, 0.125, 0.25), 1)
	polled.add(orders(0.25, 0.25, 0.5), 1)
	w := &workload{name: "hot key", job: job.Job{Buyers: 2}, results: []*result{queued, polled}}
	const want = `| title | metric | a | b |
| --- | --- | --- | --- |
| hot key | orders/s<br>fenced ÷ this | 6 | 6<br>1.25 (0.50–2.00) |
|  | p99, ms | 750 | 3000 |
|  | connections in a transaction | 1 | 2 |
`
	if got := table("title", []side{{name: "a"}, {name: "b"}}, []*workload{w}); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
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
	address, err := n.route(listener.Addr().String())
	must(err)
	client, err := net.Dial("tcp", address)
	must(err)
	server, err := listener.Accept()
	must(err)
	defer server.Close()

	sent := time.Now()
	io.WriteString(client, "first ")
	io.WriteString(client, "second")
	client.Close()
	got, err := io.ReadAll(server)
	must(err)
	if took := time.Since(sent); string(got) != "first second" || took < delay {
		t.Errorf("got %q after %v, want both writes after at least %v", got, took, delay)
	}
}
