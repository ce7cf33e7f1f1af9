package main

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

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

func TestOnlyOneSideTakesTheDirectPath(t *testing.T) {
	pair := groups(httpPaths(builtServer(t)))[0]
	for side, wantDirect := range map[peer]bool{pair[0]: true, pair[1].(standardHTTP).peer: false} {
		mustStart(t, side)
		all, direct := 0, 0
		for deadline := time.Now().Add(time.Minute); all == 0 && time.Now().Before(deadline); {
			if _, err := side.pairs(1, 1, 100*time.Millisecond); err != nil {
				t.Fatal(err)
			}
			all, direct = side.(*httpLocks).fleet.HTTPRequests()
		}
		if all == 0 || (direct > 0) != wantDirect {
			t.Errorf("%d of %d requests were direct; want any: %v", direct, all, wantDirect)
		}
	}
}
