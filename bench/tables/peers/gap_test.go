package main

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// observeOutage observes a service that is down for length after the fault. An acquire that starts during the outage never returns.
func observeOutage(t *testing.T, length time.Duration) outcome {
	var down atomic.Bool
	lock := func(ctx context.Context, _ string, granted func()) {
		if down.Load() {
			<-ctx.Done()
			return
		}
		granted()
	}
	o, err := observe(t.Context(), lock, func() error {
		down.Store(true)
		time.AfterFunc(length, func() { down.Store(false) })
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return o
}

func TestTheGapIsTheOutageThoughRequestsHang(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const outage = 3 * time.Second
		if o := observeOutage(t, outage); !o.resumed || (o.gap-outage).Abs() > acquireEvery {
			t.Errorf("an outage of %v: %+v", outage, o)
		}
		if o := observeOutage(t, time.Hour); o.resumed {
			t.Errorf("an outage without an end: %+v", o)
		}
	})
}

func TestACellNamesTheRunsThatFailed(t *testing.T) {
	got := cellOf([]outcome{{gap: time.Second, resumed: true}, {gap: 3 * time.Second, resumed: true}, {gap: time.Minute, exited: true}})
	want := "2.0 (1.0–3.0)<br>**no grants** in 1 of 3 runs<br>**members exit** in 1 of 3 runs"
	if got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
