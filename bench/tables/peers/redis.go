package main

import (
	"bytes"
	"context"
	"errors"
	"path/filepath"
	"strconv"
	"time"

	goredis "github.com/redis/go-redis/v9"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/bench/load"
)

// recipe is a way to build a lock on Redis.
type recipe string

const (
	plain  recipe = "Redis"             // SET NX PX, and a script that deletes one's own value
	fenced recipe = "Redis, fenced"     // the same, and a counter in the same script
	fair   recipe = "Redis, fair queue" // Redisson's
	lean   recipe = "Redis, lean queue" // the least that a queue with a lease needs
	list   recipe = "Redis, BLPOP"      // one element goes round: no lease, no owner
	valkey recipe = "Valkey, DELIFEQ"   // as Redis, but it has a command that deletes one's own value
)

const leaseMilliseconds = "10000"

// Scripts of the recipes. KEYS[1] is the lock.
const (
	deleteOwn = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('del', KEYS[1]) end return 0`
	setFenced = `if redis.call('set', KEYS[1], ARGV[1], 'nx', 'px', ARGV[2]) then return redis.call('incr', KEYS[2]) end return false`
)

// redis is a server of its own for each recipe.
type redis struct {
	programs string
	recipe   recipe
	process  process
	helpers  []int // further processes whose CPU time counts
	client   *goredis.Client
	scripts  map[string]string // their names at the server
}

func (r *redis) name() string    { return string(r.recipe) }
func (r *redis) version() string { return versionOf(r.programs, r.bin()) }
func (r *redis) bin() string {
	if r.recipe == valkey {
		return filepath.Join(r.programs, "valkey-server.bin/valkey-server")
	}
	return filepath.Join(r.programs, "redis-server.bin/redis-server")
}

func (r *redis) how() string {
	return map[recipe]string{
		plain:  "`SET NX PX`, a script deletes the key if the owner matches; no queue",
		fenced: "the same, and `INCR` in the script for a fencing token; no queue",
		fair: "Redisson's fair lock algorithm: a list of waiters, a sorted set of timeouts that each grant updates, and `PUBLISH` to the next waiter, " +
			"which subscribes per acquire",
		lean:   "a minimal FIFO lock written for this comparison, with fixed timeouts and one shared subscription",
		list:   "one list element circulates through `BLPOP`: no lease, no owner",
		valkey: "`SET NX PX`, `DELIFEQ` deletes the key if the owner matches; no queue",
	}[r.recipe]
}

func (r *redis) start(ctx context.Context, dir string) error {
	return r.serve(ctx, "--dir", dir, "--appendonly", "no")
}

func (r *redis) serve(ctx context.Context, settings ...string) (err error) {
	r.process.Process, err = launch.Redis(ctx, daemon.Options{Bin: r.bin(), Args: append(settings, "--maxclients", "10000")})
	if err != nil {
		return err
	}
	r.client, r.scripts = goredis.NewClient(&goredis.Options{Addr: r.process.Addr}), map[string]string{}
	if err := await(ctx, func() error { return r.client.Ping(ctx).Err() }); err != nil {
		return err
	}
	for _, script := range []string{deleteOwn, setFenced, joinFair, joinLean, leave, joinDirect, leaveDirect} {
		if r.scripts[script], err = r.client.ScriptLoad(ctx, script).Result(); err != nil {
			return err
		}
	}
	return nil
}

func (r *redis) stop() {
	if r.client != nil {
		r.client.Close()
	}
	r.process.kill()
}

func (r *redis) cpu() load.CPU { return load.CPUOf(append(r.helpers, r.process.PID)...) }

// talk begins with an empty server.
func (r *redis) talk(conns int, s load.Speaker, d time.Duration) (load.Result, error) {
	if err := r.client.FlushAll(context.Background()).Err(); err != nil {
		return load.Result{}, err
	}
	return talk(load.Target{Addr: r.process.Addr, CPU: r.cpu(), Greet: silent}, conns, s, d)
}

func (r *redis) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	if r.recipe != plain && r.recipe != fenced && r.recipe != valkey {
		return load.Result{}, errNot
	}
	all := make([][]round, conns)
	for conn := range all {
		var lock, unlock []byte
		for i := range depth {
			key := ownKey(conn*depth + i)
			if r.recipe == fenced {
				lock = command(lock, "EVALSHA", r.scripts[setFenced], "2", key, "fence", "owner", leaseMilliseconds)
			} else {
				lock = command(lock, "SET", key, "owner", "NX", "PX", leaseMilliseconds)
			}
			if r.recipe == valkey {
				unlock = command(unlock, "DELIFEQ", key, "owner")
			} else {
				unlock = command(unlock, "EVALSHA", r.scripts[deleteOwn], "1", key, "owner")
			}
		}
		all[conn] = []round{{lock, depth, depth}, {unlock, depth, 0}}
	}
	return r.talk(conns, &rounds{of: all, ends: granted}, d)
}

func (r *redis) handOvers(waiters int, d time.Duration) (load.Result, error) {
	switch r.recipe {
	case list:
		wait := command(nil, "BLPOP", "round", "0")
		pass := append(command(nil, "RPUSH", "round", "1"), wait...)
		all := make([][]round, waiters+1)
		for conn := range all {
			all[conn] = []round{{wait, 1, 1}, {pass, 2, 1}}
		}
		all[0][0] = round{pass, 2, 1} // the element comes into the world
		return r.talk(waiters+1, &rounds{of: all, again: 1, ends: granted}, d)
	case fair, lean:
		return r.talk(waiters+2, newQueue(r, waiters+1), d)
	}
	return load.Result{}, errNot
}

// command appends a command in Redis's protocol.
func command(dst []byte, words ...string) []byte {
	dst = appendLength(dst, '*', len(words))
	for _, w := range words {
		dst = appendLength(dst, '$', len(w))
		dst = append(dst, w...)
		dst = append(dst, "\r\n"...)
	}
	return dst
}

// appendLength avoids package fmt, whose time would count as part of Redis's waits.
func appendLength(dst []byte, kind byte, length int) []byte {
	dst = append(dst, kind)
	dst = strconv.AppendInt(dst, int64(length), 10)
	return append(dst, "\r\n"...)
}

var errTaken = errors.New("an uncontended key was already held, or was lost")

// granted finds the end of a reply that must not say no.
func granted(buf []byte) (int, error) {
	var room [4][]byte
	n, words, err := reply(buf, room[:0])
	if err == nil && n > 0 && (words[0] == nil || string(words[0]) == "0") {
		err = errTaken
	}
	return n, err
}

// reply appends the words of the first reply in buf, which it is a part of, and returns its length: 0 as long as it is not whole.
func reply(buf []byte, words [][]byte) (int, [][]byte, error) {
	end := bytes.IndexByte(buf, '\n')
	if end < 2 {
		return 0, words, nil
	}
	kind, line, n := buf[0], buf[1:end-1], end+1
	switch kind {
	case '+', ':':
		return n, append(words, line), nil
	case '-':
		return n, words, errors.New(string(line))
	}
	size, err := strconv.Atoi(string(line))
	switch {
	case err != nil:
		return n, words, err
	case size < 0:
		return n, append(words, nil), nil
	case kind == '$' && len(buf) < n+size+2:
		return 0, words, nil
	case kind == '$':
		return n + size + 2, append(words, buf[n:n+size]), nil
	}
	for range size {
		var m int
		if m, words, err = reply(buf[n:], words); m == 0 || err != nil {
			return 0, words, err
		}
		n += m
	}
	return n, words, nil
}
