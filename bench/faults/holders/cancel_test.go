package main

import (
	"context"
	"errors"
	"runtime/debug"
	"slices"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func TestMassCancellationIsDefinite(t *testing.T) {
	callers := 100_000
	build, _ := debug.ReadBuildInfo()
	if !slow.Enabled() || slices.Contains(build.Settings, debug.BuildSetting{Key: "-race", Value: "true"}) {
		callers = 5_000
	}
	bin, err := daemon.Build(t.Context(), daemon.Product, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	server, err := daemon.StartProduct(daemon.Options{Bin: bin})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Kill()
	b, err := client.Open(server.Addr)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if _, err := b.Acquire(t.Context(), "k", client.Work(0), client.Lease(250*time.Second)); err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	outcomes := make(chan error, callers)
	for range callers {
		go func() {
			_, err := b.Acquire(ctx, "k", client.Work(0), client.Wait(time.Hour))
			outcomes <- err
		}()
	}
	awaitWaiters(t, server, callers)
	began := time.Now()
	cancel()
	for i := range callers {
		if err := <-outcomes; !errors.Is(err, client.ErrCanceled) {
			t.Fatalf("after %d cancellations: %v", i, err)
		}
	}
	t.Logf("%d callers canceled in %v", callers, time.Since(began))
	awaitWaiters(t, server, 0)
}

func awaitWaiters(t *testing.T, server *daemon.Process, want int) {
	t.Helper()
	for deadline := time.Now().Add(realtime.Hang); ; <-time.After(20 * time.Millisecond) {
		m, err := server.Metrics()
		if err == nil && int(m[daemon.MetricWaiters]) == want {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%v waiters, want %d (%v)", m[daemon.MetricWaiters], want, err)
		}
	}
}
