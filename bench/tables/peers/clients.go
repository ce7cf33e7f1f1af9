package main

import (
	"context"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/bsm/redislock"

	"github.com/ticketing-go/ticketing/bench/load"
)

// clients are libraries for Go, each with one client that all callers share, and the load generator on the same server as ours.
func clients(server, programs string) []peer {
	o := &ours{bin: server, nodes: 1, library: true}
	return []peer{o, &raw{of: o}, &lockLibrary{redis: redis{programs: programs, recipe: plain}}, &etcd{programs: programs, nodes: 1}}
}

// callers are the columns for them: each caller has a lock of its own under way.
func callers() []measure {
	return []measure{
		{"pairs/s, 64 callers", false, func(p peer, d time.Duration) (load.Result, error) { return p.pairs(64, 1, d) }},
		{"pairs/s, 1,024 callers", false, func(p peer, d time.Duration) (load.Result, error) { return p.pairs(64, 16, d) }},
	}
}

// ownKey is the key of a caller, as long as those of the load generator.
func ownKey(caller int) string { return fmt.Sprintf("%0*d", keyBytes, caller) }

// raw is the load generator of bench/load, which speaks frames and nothing more, on the server of another peer that is started
// before it.
type raw struct{ of *ours }

func (r *raw) name() string    { return "load generator" }
func (r *raw) version() string { return r.of.version() }
func (r *raw) how() string {
	return "raw frames on 64 connections of `bench/load`, on the same server as the Go client"
}
func (r *raw) start(context.Context, string) error { return nil }
func (r *raw) stop()                               {}

func (r *raw) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	return run(load.OwnKeys(conns, depth, keyBytes, d/5, d), r.of.target())
}

func (r *raw) handOvers(int, time.Duration) (load.Result, error) { return load.Result{}, errNot }

// lockLibrary is bsm/redislock, the lock on Redis that programs in Go use most, with the connections that its client opens by
// itself.
type lockLibrary struct{ redis }

func (l *lockLibrary) name() string { return "bsm/redislock" }
func (l *lockLibrary) how() string {
	return "`Obtain` and `Release` with one `go-redis` client; no queue, no fencing token"
}

func (l *lockLibrary) version() string {
	if build, ok := debug.ReadBuildInfo(); ok {
		for _, module := range build.Deps {
			if module.Path == "github.com/bsm/redislock" {
				return module.Version + " on Redis " + l.redis.version()
			}
		}
	}
	return "unknown"
}

func (l *lockLibrary) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	locks := redislock.New(l.client)
	return loop(conns*depth, l.cpu(), d, func(ctx context.Context, caller int) (int, error) {
		lock, err := locks.Obtain(context.Background(), ownKey(caller), 10*time.Second, nil)
		if err != nil {
			return 0, err
		}
		return 1, lock.Release(context.Background())
	})
}
