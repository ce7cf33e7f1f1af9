package server

import (
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// MAX_KEYS raises a cluster's limit. A later leader with a lower one refuses only new keys.
func TestHoldersKeepTheirKeysUnderALowerLimit(t *testing.T) {
	slow.Test(t) // waits for two slow elections
	configs := trioSettings(t, "FORM=auto", "ELECTION_MS=3000", "MAX_KEYS=100000")
	for i := range configs {
		configs[i].DataDir = t.TempDir()
	}
	leader, stop := startAll(t, configs)
	const sets = 5000 // of 16 keys
	setTokens := acquireSets(talkTo(t, leader, codec.ClientV3, leader.settings.ListenV3), sets)
	holder := talkTo(t, leader, codec.ClientV1Places, leader.settings.Bind)
	holder.send(holder.wire.AppendAcquire(nil, 1, 0, 250, []byte("seat")))
	token := holder.want(codec.Granted, 1)
	stop()

	for i := range configs {
		configs[i].MaxKeys = 65536
	}
	leader, _ = startAll(t, configs)
	holder = talkTo(t, leader, codec.ClientV1Places, leader.settings.Bind)
	holder.acquire(2, "new")
	holder.want(codec.Busy, 2)
	holder.send(holder.wire.AppendRequest(nil, &codec.Request{Op: codec.Extend, Token: token, Lease: time.Minute, Key: []byte("seat")}))
	holder.want(codec.Extended, 0)
	releaseSets(talkTo(t, leader, codec.ClientV3, leader.settings.ListenV3), setTokens, 0, 2000) // 48,001 keys stay
	holder.acquire(3, "new")
	holder.want(codec.Granted, 3)
	holder.send(holder.wire.AppendRelease(nil, 0, token, []byte("seat")))
	holder.want(codec.Released, 0)
}

func startAll(t *testing.T, configs []settings.Settings) (leader *Server, stop func()) {
	t.Helper()
	var nodes []*Server
	stop = sync.OnceFunc(func() {
		for _, s := range nodes {
			s.Stop()
		}
	})
	t.Cleanup(stop)
	for _, cfg := range configs {
		s, err := Start(cfg, slog.New(slog.DiscardHandler))
		if err != nil {
			t.Fatal(err)
		}
		nodes = append(nodes, s)
	}
	return leaderOfAll(t, nodes), stop
}
