package main

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
)

// Scripts of a queue whose holder passes the lock on directly, so that a handoff is one commit. It
// never recovers from a dead waiter. KEYS: the lock; the waiters. ARGV: the client, which waits on
// a list of that name; the lease, in milliseconds.
const (
	joinDirect = `
if redis.call('set', KEYS[1], ARGV[1], 'nx', 'px', ARGV[2]) then return redis.call('rpush', ARGV[1], 1) end
return redis.call('rpush', KEYS[2], ARGV[1])`
	leaveDirect = `
if redis.call('get', KEYS[1]) ~= ARGV[1] then return 0 end
local first = redis.call('lpop', KEYS[2])
if not first then return redis.call('del', KEYS[1]) end
redis.call('set', KEYS[1], first, 'px', ARGV[2])
return redis.call('rpush', first, 1)`
)

// replicatedRedis is a primary with two replicas, of which one must confirm each grant.
type replicatedRedis struct {
	*redis           // the primary
	servers []*redis // the primary is first
	disks   slowDisks
}

func newReplicatedRedis(programs string, disks slowDisks) *replicatedRedis {
	servers := []*redis{{programs: programs}, {programs: programs}, {programs: programs}}
	return &replicatedRedis{redis: servers[0], servers: servers, disks: disks}
}

func (r *replicatedRedis) name() string { return "Redis, 2 replicas" + r.disks.suffix() }

func (r *replicatedRedis) how() string {
	return "`SET NX PX`, `INCR` and `WAIT 1`, with `appendfsync always`; a release waits for no replica; no failover"
}

func (r *replicatedRedis) start(ctx context.Context, dir string) error {
	for node, server := range r.servers {
		data, err := r.disks.nodeDir(dir, node)
		if err != nil {
			return err
		}
		err = server.serve(ctx, "--dir", data, "--appendonly", "yes", "--appendfsync", "always", "--repl-diskless-sync-delay", "0")
		if err != nil {
			return err
		}
	}
	r.helpers = nil
	for _, replica := range r.servers[1:] {
		if err := r.attach(ctx, replica); err != nil {
			return err
		}
		r.helpers = append(r.helpers, replica.process.PID)
	}
	return nil
}

// attach returns once a replica has copied the primary and rewritten its append-only file. Until
// then it would confirm writes without a sync.
func (r *replicatedRedis) attach(ctx context.Context, replica *redis) error {
	host, port, err := net.SplitHostPort(r.process.Addr)
	if err != nil {
		return err
	}
	if err := replica.client.Do(ctx, "REPLICAOF", host, port).Err(); err != nil {
		return err
	}
	return await(ctx, func() error {
		info, err := replica.client.Info(ctx).Result()
		if err != nil {
			return err
		}
		for _, want := range []string{"master_link_status:up", "aof_enabled:1", "aof_rewrite_scheduled:0", "aof_rewrite_in_progress:0"} {
			if !strings.Contains(info, want) {
				return fmt.Errorf("a replica does not report %s", want)
			}
		}
		return nil
	})
}

func (r *replicatedRedis) stop() {
	for _, server := range r.servers {
		server.stop()
	}
	r.disks.close()
}

// confirmed appends the wait for one replica. With appendfsync always, a replica syncs before it
// confirms. WAITAOF would add nothing, and often waits for a report that comes once a second.
func confirmed(dst []byte) []byte { return command(dst, "WAIT", "1", "0") }

func (r *replicatedRedis) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	if depth > 1 {
		return load.Result{}, errNot
	}
	all := make([][]round, conns)
	for conn := range all {
		lock, unlock := r.requests(conn, 1)
		all[conn] = []round{{lock, 2, 1}, {unlock, 1, 0}}
	}
	return r.talk(conns, &rounds{of: all, ends: granted}, d)
}

func (r *replicatedRedis) pipelinedPairs(conns, depth int, d time.Duration) (load.Result, error) {
	all := make([][]round, conns)
	for conn := range all {
		lock, unlock := r.requests(conn, depth)
		all[conn] = []round{{lock, depth + 1, depth}, {append(unlock, lock...), 2*depth + 1, depth}}
	}
	return r.talk(conns, &rounds{of: all, again: 1, ends: granted}, d)
}

// requests returns those that take and release the depth keys of a connection.
func (r *replicatedRedis) requests(conn, depth int) (lock, unlock []byte) {
	for i := range depth {
		key := ownKey(conn*depth + i)
		lock = command(lock, "EVALSHA", r.scripts[setFenced], "2", key, "fence", "owner", leaseMilliseconds)
		unlock = command(unlock, "EVALSHA", r.scripts[deleteOwn], "1", key, "owner")
	}
	return confirmed(lock), unlock
}

func (r *replicatedRedis) handOvers(waiters int, d time.Duration) (load.Result, error) {
	all := make([][]round, waiters+1)
	for conn := range all {
		client := "client:" + strconv.Itoa(conn)
		lock := command(nil, "EVALSHA", r.scripts[joinDirect], "2", "hot", "hot:queue", client, leaseMilliseconds)
		lock = command(lock, "BLPOP", client, "0")
		lock = command(lock, "INCR", "fence")
		lock = confirmed(lock)
		unlock := command(nil, "EVALSHA", r.scripts[leaveDirect], "2", "hot", "hot:queue", client, leaseMilliseconds)
		all[conn] = []round{{lock, 4, 1}, {append(unlock, lock...), 5, 1}}
	}
	return r.talk(len(all), &rounds{of: all, again: 1, ends: granted}, d)
}
