package clienttest_test

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/clienttest"
)

func hold(t *testing.T, b *client.Broker, keys ...string) *client.Ticket {
	t.Helper()
	ticket, err := b.AcquireAll(t.Context(), keys, client.Work(0), client.Wait(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	return ticket
}

func TestExpireNotifiesTheHolder(t *testing.T) {
	server := clienttest.NewServer(t)
	b := server.Broker()
	for range 100 {
		ticket := hold(t, b, "b", "a")
		ctx := ticket.Context()
		server.Expire("b")
		if !errors.Is(context.Cause(ctx), client.ErrLost) || ticket.Remaining() != 0 || server.Held("a") {
			t.Fatalf("cause %v, %v remaining, a held: %v", context.Cause(ctx), ticket.Remaining(), server.Held("a"))
		}
		if err := ticket.Release(ctx); !errors.Is(err, client.ErrNotHeld) {
			t.Fatalf("release: %v", err)
		}
	}
}

func TestRevokeLeavesAStaleHolder(t *testing.T) {
	server := clienttest.NewServer(t)
	b, err := client.Open(server.Addr(), client.Token("any"))
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	stale := hold(t, b, "k")
	server.Revoke("k")
	if next := hold(t, server.Broker(), "k"); stale.Context().Err() != nil || next.Token() <= stale.Token() {
		t.Errorf("context %v, tokens %d and %d", stale.Context().Err(), stale.Token(), next.Token())
	}
	if err := stale.Extend(t.Context()); !errors.Is(err, client.ErrNotHeld) || !server.Held("k") {
		t.Errorf("renewal: %v", err)
	}
}

func TestFailNext(t *testing.T) {
	for _, opts := range [][]client.Option{nil, {client.Strict()}} {
		synctest.Test(t, func(t *testing.T) {
			server := clienttest.NewServer(t)
			b := server.Broker(opts...)
			failures := []error{client.ErrBusy, client.ErrIndeterminate, client.ErrTimeout}
			for _, err := range failures {
				server.FailNext("k", err)
			}
			hold(t, b, "other")
			for _, want := range append(failures, nil) {
				if _, err := b.Acquire(t.Context(), "k", client.Work(0)); !errors.Is(err, want) {
					t.Errorf("got %v, want %v", err, want)
				}
			}
		})
	}
}

func TestLeasesExpireInVirtualTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, began := clienttest.NewServer(t), time.Now()
		hold(t, server.Broker(), "k")
		next := hold(t, server.Broker(), "k")
		if took := time.Since(began); took.Truncate(time.Second) != 30*time.Second || next.Remaining() < 29*time.Second {
			t.Errorf("granted after %v with %v remaining, want both about 30s", took, next.Remaining())
		}
	})
}

func TestOppositeOrdersDoNotDeadlock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := clienttest.NewServer(t)
		first := hold(t, server.Broker(), "c")
		orders := [][]string{{"a", "b", "c", "d"}, {"d", "c", "b", "a"}}
		tokens := make([]uint64, 6)
		var buyers sync.WaitGroup
		for i := range tokens {
			b := server.Broker()
			buyers.Go(func() {
				ticket, err := b.AcquireAll(t.Context(), orders[i%2], client.Work(0), client.Wait(time.Hour), client.KeepAlive())
				if err == nil {
					time.Sleep(time.Minute) // two leases
					tokens[i], err = ticket.Token(), ticket.Release(t.Context())
				}
				if err != nil {
					t.Error(err)
				}
			})
			time.Sleep(time.Second)
		}
		if server.Held("a") || server.Waiters("a") != len(tokens) {
			t.Errorf("a is held: %v, with %d waiters", server.Held("a"), server.Waiters("a"))
		}
		first.Close()
		buyers.Wait()
		if n := first.Token(); !slices.Equal(tokens, []uint64{n + 1, n + 2, n + 3, n + 4, n + 5, n + 6}) {
			t.Errorf("tokens %v, want arrival order", tokens)
		}
	})
}

// A database outlives a test, and its fence rejects a token that is lower than an earlier test's.
func TestTokensRiseFromOneServerToTheNext(t *testing.T) {
	highest := uint64(time.Now().UnixMicro()) - 1 // as an earlier process may have left it
	grant := func(t *testing.T) {
		token := hold(t, clienttest.NewServer(t).Broker(), "k").Token()
		if token <= highest {
			t.Errorf("token %d after %d", token, highest)
		}
		highest = token
	}
	grant(t)
	synctest.Test(t, grant)
	synctest.Test(t, grant)
	grant(t)
}

type errorCounter struct {
	testing.TB
	errors int
}

func (c *errorCounter) Errorf(string, ...any) { c.errors++ }

func TestMisuseFailsTheTest(t *testing.T) {
	tb := &errorCounter{TB: t}
	server := clienttest.NewServer(tb)
	server.Expire("free")
	server.Revoke(strings.Repeat("k", 300))
	server.FailNext("k", client.ErrClosed)
	if tb.errors != 3 {
		t.Errorf("%d errors, want 3", tb.errors)
	}
}

func TestLinksNeitherRaftNorGnet(t *testing.T) {
	out, err := exec.Command("go", "list", "-deps", ".").Output()
	if deps := string(out); err != nil || strings.Contains(deps, "raft") || strings.Contains(deps, "gnet") || !strings.Contains(deps, "locktable") {
		t.Errorf("%v; dependencies:\n%s", err, deps)
	}
}
