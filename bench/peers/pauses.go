package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/ticketing-go/ticketing/bench/internal/pauses"
	"github.com/ticketing-go/ticketing/bench/paper"
)

const (
	placeOfPauses = "peer-pauses: written by scripts/peers"

	storedKeys = 1_000_000
	// A stored key and its value are about as large as a reservation.
	storedKeyFormat  = "%036d"
	storedValueBytes = 24
)

// compactable is a service that syncs every write, and can be told to compact its files.
type compactable interface {
	// fill starts the service, and stores storedKeys.
	fill(ctx context.Context, dir string) error
	stop()
	acquire(ctx context.Context, key string) error
	compact(ctx context.Context) error
}

// comparePauses prints the peers' counterpart of `scripts/bench --only pauses`, or writes it to its place in file.
func comparePauses(ctx context.Context, programs string, runs int, file string) error {
	if err := readyToWrite(ctx, file, placeOfPauses); err != nil {
		return err
	}
	began := time.Now()
	cache := &syncedRedis{redis{programs: programs, recipe: plain}}
	single := &filledEtcd{etcd: etcd{programs: programs, nodes: 1}}
	cluster := &filledEtcd{etcd: etcd{programs: programs, nodes: 3}}
	titles := []string{"Redis " + cache.version() + ", 1 node", "etcd " + single.version() + ", 1 node", "etcd, 3 nodes"}
	var table pauses.Table
	for i, service := range []compactable{cache, single, cluster} {
		record := func(event string, r pauses.Result) { table.Add(event, titles[i], r) }
		if err := probeCompactions(ctx, service, runs, record); err != nil {
			return fmt.Errorf("%s: %w", titles[i], err)
		}
	}
	text := paper.Caption(typedCommand(), began, runs) + table.Markdown()
	if file == "" {
		fmt.Print(text)
		return nil
	}
	return paper.Replace(file, placeOfPauses, text)
}

func probeCompactions(ctx context.Context, service compactable, runs int, record func(string, pauses.Result)) error {
	dir, err := os.MkdirTemp("", "peers-pauses-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	defer service.stop()
	if err := service.fill(ctx, dir); err != nil {
		return err
	}
	acquire := func(key string) error { return service.acquire(ctx, key) }
	for range runs {
		idle, err := pauses.Probe(acquire, pauses.Nothing)
		if err != nil {
			return err
		}
		record("nothing", idle)
		busy, err := pauses.Probe(acquire, func() error { return service.compact(ctx) })
		if err != nil {
			return err
		}
		record("snapshot and compaction", busy)
	}
	return nil
}

// syncedRedis syncs its append-only file before each reply.
type syncedRedis struct{ redis }

func (r *syncedRedis) fill(ctx context.Context, dir string) error {
	if err := r.serve(ctx, "--dir", dir, "--appendonly", "yes", "--appendfsync", "always", "--enable-debug-command", "local"); err != nil {
		return err
	}
	err := r.client.Do(ctx, "debug", "populate", storedKeys, fmt.Sprintf(storedKeyFormat, 0), storedValueBytes).Err()
	return errors.Join(err, r.compact(ctx)) // so that each measured rewrite has a whole file to replace
}

func (r *syncedRedis) acquire(ctx context.Context, key string) error {
	granted, err := r.client.SetNX(ctx, key, 1, time.Second).Result()
	if err == nil && !granted {
		return errTaken
	}
	return err
}

func (r *syncedRedis) compact(ctx context.Context) error {
	if err := r.client.BgRewriteAOF(ctx).Err(); err != nil {
		return err
	}
	return await(ctx, func() error {
		info, err := r.client.Info(ctx, "persistence").Result()
		if err == nil && !strings.Contains(info, "aof_rewrite_in_progress:0") {
			return errors.New("the rewrite has not ended")
		}
		return err
	})
}

// filledEtcd takes its Raft snapshots by itself. It is told to compact its history, but not to defragment, which would block it.
type filledEtcd struct{ etcd }

func (e *filledEtcd) fill(ctx context.Context, dir string) error {
	const putsPerTransaction = 125 // etcd allows 128
	if err := e.start(ctx, dir); err != nil {
		return err
	}
	for n := 0; n < storedKeys; {
		var puts []clientv3.Op
		for ; len(puts) < putsPerTransaction; n++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf(storedKeyFormat, n), strings.Repeat("v", storedValueBytes)))
		}
		if _, err := commit(e.clients[0].Txn(ctx).Then(puts...)); err != nil {
			return err
		}
	}
	return nil
}

func (e *filledEtcd) acquire(ctx context.Context, key string) error {
	free := clientv3.Compare(clientv3.CreateRevision(key), "=", 0)
	take := clientv3.OpPut(key, "", clientv3.WithLease(e.sessions[0].Lease()))
	reply, err := commit(e.clients[0].Txn(ctx).If(free).Then(take))
	if err == nil && !reply.Succeeded {
		return errTaken
	}
	return err
}

// commit retries while etcd is too far behind with applying its log to take more.
func commit(txn clientv3.Txn) (*clientv3.TxnResponse, error) {
	for {
		reply, err := txn.Commit()
		if err == nil || !strings.Contains(err.Error(), "too many requests") {
			return reply, err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (e *filledEtcd) compact(ctx context.Context) error {
	now, err := e.clients[0].Get(ctx, "revision")
	if err != nil {
		return err
	}
	_, err = e.clients[0].Compact(ctx, now.Header.Revision, clientv3.WithCompactPhysical())
	return err
}
