package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
)

// A reply of Redis is taken when it is whole, and not before.
func TestReply(t *testing.T) {
	for text, want := range map[string]string{ // order does not matter
		"+OK\r\n":        "OK",
		":1\r\n":         "1",
		"$-1\r\n":        "",
		"$3\r\na\nb\r\n": "a\nb",
		"*3\r\n$7\r\nmessage\r\n$6\r\nnext:7\r\n$1\r\n1\r\n": "message next:7 1",
	} {
		for end := range text {
			if n, _, err := reply([]byte(text[:end]), nil); n != 0 || err != nil {
				t.Errorf("%q: %d bytes of a reply that is not whole, %v", text[:end], n, err)
			}
		}
		n, words, err := reply([]byte(text+"+next\r\n"), nil)
		var got []string
		for _, w := range words {
			got = append(got, string(w))
		}
		if n != len(text) || strings.Join(got, " ") != want || err != nil {
			t.Errorf("%q: %d bytes, %q, %v", text, n, got, err)
		}
	}
	if _, err := granted([]byte("$-1\r\n")); !errors.Is(err, errTaken) {
		t.Errorf("a lock that is taken: %v, want %v", err, errTaken)
	}
	if _, err := granted([]byte("-ERR no\r\n")); err == nil {
		t.Error("an error is taken for a grant")
	}
}

// PostgreSQL's answer ends when it is ready for more.
func TestReadyForQuery(t *testing.T) {
	answer, _ := (&pgproto3.BindComplete{}).Encode(nil)
	answer, _ = (&pgproto3.ReadyForQuery{TxStatus: 'I'}).Encode(answer)
	for end := range answer {
		if n, err := readyForQuery(answer[:end]); n != 0 || err != nil {
			t.Errorf("%q: %d, %v", answer[:end], n, err)
		}
	}
	if n, err := readyForQuery(append(answer, 'Z')); n != len(answer) || err != nil {
		t.Errorf("%q: %d bytes, want %d; %v", answer, n, len(answer), err)
	}
	unchanged, _ := (&pgproto3.CommandComplete{CommandTag: []byte("UPDATE 0")}).Encode(nil)
	if _, err := readyForQuery(unchanged); !errors.Is(err, errTaken) {
		t.Errorf("a lease that is taken: %v, want %v", err, errTaken)
	}
	refusal, _ := (&pgproto3.ErrorResponse{Message: "no"}).Encode(nil)
	if _, err := readyForQuery(refusal); err == nil {
		t.Error("an error is taken for an answer")
	}
}

func TestLimitedByClient(t *testing.T) {
	all := float64(runtime.NumCPU())
	for _, c := range []struct {
		workload       string
		server, client float64
		want           bool
	}{
		{"talk", 0.5, 0.97, true}, {"talk", 0.98, 0.97, false}, {"talk", 0.5, 0.5, false},
		{byLibrary, 0.4 * all, 0.58 * all, true}, {byLibrary, 0.6 * all, 0.38 * all, false}, {byLibrary, 0.1 * all, 0.5 * all, false},
	} {
		if got := limitedByClient(load.Result{Workload: c.workload, ServerCores: c.server, GeneratorCores: c.client}); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

// A peer that does not grant each client a lock in time is measured at its start, which says nothing about it.
func TestLoopOfAPeerThatHasHardlyBegun(t *testing.T) {
	for _, hasBegun := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			r, err := loop(10, nil, time.Second, func(ctx context.Context, client int) (int, error) {
				if client > 0 && !hasBegun {
					<-ctx.Done()
					return 0, nil
				}
				time.Sleep(900 * time.Millisecond) // virtual: how long a lock takes; none ends just when the window does
				return 1, nil
			})
			if err != nil || r.Grants == 0 || (r.Void == "") != hasBegun {
				t.Errorf("each client has had a lock %v: %d grants, void %q, %v", hasBegun, r.Grants, r.Void, err)
			}
		})
	}
}

// A ratio is taken within a run: one that failed, or is void, takes none of the others' along. It is void where the client was the limit.
func TestRatio(t *testing.T) {
	own, other := &ours{nodes: 1}, &redis{recipe: plain}
	m := measure{name: "pairs/s"}
	rates := func(client float64, all ...float64) (some []load.Result) {
		for _, r := range all {
			some = append(some, load.Result{Grants: uint64(r), GrantsPerSecond: r, GeneratorCores: client})
		}
		return some
	}
	begun := func(some []load.Result, runs ...int) []load.Result {
		for _, run := range runs {
			some[run].Void = "hardly begun"
		}
		return some
	}
	for _, c := range []struct {
		own, other []load.Result
		want       string
	}{
		{rates(0.5, 150, 200, 250), rates(0.5, 100, 0, 100), "2.0 (1.5–2.5)"},
		{rates(0.5, 150, 200, 250), rates(0.99, 100, 100, 100), "invalid"},
		{rates(0.99, 150, 200, 250), rates(0.5, 100, 100, 100), "≥ 2.0 (1.5–2.5)"},
		{rates(0.5, 150, 200, 250), begun(rates(0.5, 100, 1, 100), 1), "2.0 (1.5–2.5)"},
		{rates(0.5, 150, 200, 250), begun(rates(0.5, 1, 1, 100), 0, 1), "invalid"},
		{rates(0.5, 100), rates(0.5, 0), "–"},
		{rates(0.5, 90, 200, 300), rates(0.5, 100, 100, 100), "level (0.90–3.00)"},
		{rates(0.5, 100), nil, "–"},
	} {
		all := table{peers: []peer{own, other}, results: map[string]map[string][]load.Result{own.name(): {m.name: c.own}, other.name(): {m.name: c.other}}}
		if got := all.ratio(other, m); got != c.want {
			t.Errorf("%v / %v: %q, want %q", c.own, c.other, got, c.want)
		}
	}
}

type versioned struct{ peer }

func (versioned) version() string { return "7.0.15" }

func TestPublishWritesRatesAndVersions(t *testing.T) {
	own := &ours{nodes: 1}
	other := versioned{&redis{recipe: plain}}
	m := measure{name: "pairs/s"}
	result := func(rate float64) map[string][]load.Result {
		return map[string][]load.Result{m.name: {{Grants: 1, GrantsPerSecond: rate}}}
	}
	all := table{
		peers: []peer{own, other, versioned{&redis{recipe: list}}}, measures: []measure{m}, disturbed: 3,
		results: map[string]map[string][]load.Result{own.name(): result(95_000), other.name(): result(100_000)},
	}
	file := filepath.Join(t.TempDir(), "BENCHMARKS.md")
	if err := os.WriteFile(file, []byte("<!-- "+placeOfPeers+" -->\n<!-- end of "+placeOfPeers+" -->\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if err := all.publish(file, placeOfPeers, ""); err != nil {
		t.Fatal(err)
	}
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"\nVersions: Redis 7.0.15.\n",
		"| 100 k<br>0.95 (0.95–0.95) |",
		"on a busy machine: 3.",
	} {
		if !strings.Contains(string(text), want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}

// builtServer builds ticketingd in the main module, which has its dependencies.
func builtServer(t *testing.T) string {
	t.Helper()
	t.Chdir("../../..")
	bin, err := daemon.Build(t.Context(), daemon.Product, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

func mustStart(t *testing.T, p peer) {
	t.Helper()
	stop, err := startPeer(t.Context(), p)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
}
