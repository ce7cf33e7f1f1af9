package main

import (
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	goredis "github.com/redis/go-redis/v9"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// pausedRedis syncs its append-only file before each reply, if it is durable. Its snapshot is a rewrite of that file.
type pausedRedis struct {
	redis
	probe *goredis.Client
}

// probeConns keep the probe from waiting for a connection during a pause of as many milliseconds.
const probeConns = 256

func (r *pausedRedis) offers(s scenario) bool { return s.waiters == 0 }

func (r *pausedRedis) open(ctx context.Context, dir string, s scenario) error {
	appendOnly := "no"
	if s.durable {
		appendOnly = "yes"
	}
	if err := r.serve(ctx, "--dir", dir, "--appendonly", appendOnly, "--appendfsync", "always"); err != nil {
		return err
	}
	r.probe = goredis.NewClient(&goredis.Options{Addr: r.process.Addr, PoolSize: probeConns})
	return nil
}

func (r *pausedRedis) stop() {
	if r.probe != nil {
		_ = r.probe.Close()
	}
	r.redis.stop()
}

func (r *pausedRedis) fill(ctx context.Context, s scenario) error {
	const commandsPerWrite = 1000
	pipeline := r.client.Pipeline()
	for key, value := range s.records() {
		pipeline.SetNX(ctx, key, value, heldFor)
		if pipeline.Len() < commandsPerWrite {
			continue
		}
		if _, err := pipeline.Exec(ctx); err != nil {
			return err
		}
	}
	_, err := pipeline.Exec(ctx)
	return err
}

func (r *pausedRedis) acquire(ctx context.Context, key string) error {
	granted, err := r.probe.SetNX(ctx, key, 1, time.Second).Result()
	if err == nil && !granted {
		return errTaken
	}
	return err
}

// snapshot first lets a rewrite end that Redis has started by itself.
func (r *pausedRedis) snapshot(ctx context.Context) error {
	write := func() error { return r.writeBallast(ctx) }
	rewritten := func() (bool, error) {
		running, err := r.persistence(ctx, "aof_rewrite_in_progress")
		return running == 0, err
	}
	if err := underBallast(ctx, write, rewritten); err != nil {
		return err
	}
	if err := r.client.BgRewriteAOF(ctx).Err(); err != nil {
		return err
	}
	return underBallast(ctx, write, rewritten)
}

var ballastValue = strings.Repeat("v", ballastWriteBytes)

func (r *pausedRedis) writeBallast(ctx context.Context) error {
	_, err := r.client.Pipelined(ctx, func(pipeline goredis.Pipeliner) error {
		for n := range ballastWrites {
			pipeline.Set(ctx, fmt.Sprint("ballast-", n), ballastValue, time.Second)
		}
		return nil
	})
	return err
}

// peakBytes includes the pages that the child process of the last rewrite did not share.
func (r *pausedRedis) peakBytes() (int64, error) {
	copied, err := r.persistence(context.Background(), "aof_last_cow_size")
	if err != nil {
		return 0, err
	}
	peak, err := r.process.PeakRSS()
	return peak + copied, err
}

func (r *pausedRedis) persistence(ctx context.Context, field string) (int64, error) {
	info, err := r.client.InfoMap(ctx, "persistence").Result()
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(info["Persistence"][field], 10, 64)
}

// pausedEtcd takes its Raft snapshots by itself. It is told to compact its history, but not to defragment, which would block it.
type pausedEtcd struct{ etcd }

func (e *pausedEtcd) offers(s scenario) bool { return s.durable && s.waiters == 0 }

func (e *pausedEtcd) open(ctx context.Context, dir string, _ scenario) error {
	return e.start(ctx, dir)
}

func (e *pausedEtcd) fill(ctx context.Context, s scenario) error {
	const putsPerTransaction = 125 // etcd allows 128
	var puts []clientv3.Op
	for key, value := range s.records() {
		puts = append(puts, clientv3.OpPut(key, value))
		if len(puts) < putsPerTransaction {
			continue
		}
		if _, err := commit(e.clients[1].Txn(ctx).Then(puts...)); err != nil {
			return err
		}
		puts = nil
	}
	_, err := commit(e.clients[1].Txn(ctx).Then(puts...))
	return err
}

func (e *pausedEtcd) acquire(ctx context.Context, key string) error {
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

func (e *pausedEtcd) snapshot(ctx context.Context) error {
	now, err := e.clients[1].Get(ctx, "revision")
	if err != nil {
		return err
	}
	_, err = e.clients[1].Compact(ctx, now.Header.Revision, clientv3.WithCompactPhysical())
	return err
}

func (e *pausedEtcd) peakBytes() (int64, error) { return e.processes[0].PeakRSS() }
