package main

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.uber.org/zap"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
)

// sessions: clients share sessions and connections, as programs do that have many locks.
const sessions = 16

// etcd is its own lock, concurrency.Mutex.
type etcd struct {
	programs  string
	nodes     int
	disks     slowDisks
	processes []process
	sessions  []*concurrency.Session
	owners    []*concurrency.Session // one for each waiter
	clients   []*clientv3.Client
}

func (e *etcd) name() string {
	if e.disks.inUse() {
		return fmt.Sprintf("etcd, %d nodes, slow disks", e.nodes)
	}
	if e.nodes > 1 {
		return fmt.Sprintf("etcd, %d nodes", e.nodes)
	}
	return "etcd"
}

func (e *etcd) version() string { return versionOf(e.programs, e.bin()) }
func (e *etcd) bin() string     { return filepath.Join(e.programs, "etcd") }

func (e *etcd) how() string { return "`concurrency.Mutex`, FIFO" }

func (e *etcd) start(ctx context.Context, dir string) error {
	ports, err := daemon.FreePorts(e.nodes)
	if err != nil {
		return err
	}
	members := make([]etcdMember, e.nodes)
	for i, p := range ports {
		members[i] = etcdMember{ports: p, data: filepath.Join(dir, fmt.Sprintf("n%d", i))}
		if err := e.disks.mount(members[i].data); err != nil {
			return err
		}
	}
	return e.launch(ctx, members)
}

// etcdMember says where a member runs.
type etcdMember struct {
	ports daemon.Ports
	data  string
}

func httpURL(port int) string {
	return "http://" + daemon.Loopback(port)
}

// launch starts the members with default settings, and opens the sessions.
func (e *etcd) launch(ctx context.Context, members []etcdMember) error {
	var cluster, endpoints []string
	for i, m := range members {
		cluster = append(cluster, fmt.Sprintf("n%d=%s", i, httpURL(m.ports.Peer)))
		endpoints = append(endpoints, httpURL(m.ports.Client))
	}
	for i, m := range members {
		started, err := daemon.Start(daemon.Options{Bin: e.bin(), Args: []string{"--name", fmt.Sprintf("n%d", i),
			"--data-dir", m.data, "--log-level", "error", "--initial-cluster", strings.Join(cluster, ","),
			"--listen-peer-urls", httpURL(m.ports.Peer), "--initial-advertise-peer-urls", httpURL(m.ports.Peer),
			"--listen-client-urls", endpoints[i], "--advertise-client-urls", endpoints[i]}})
		if err != nil {
			return err
		}
		e.processes = append(e.processes, process{started})
	}
	for range sessions {
		c, err := clientv3.New(clientv3.Config{Endpoints: endpoints, DialTimeout: upWithin, Logger: zap.NewNop(), Context: ctx})
		if err != nil {
			return err
		}
		s, err := concurrency.NewSession(c, concurrency.WithTTL(30))
		if err != nil {
			return fmt.Errorf("%w: %s", err, e.processes[0].Log())
		}
		e.clients, e.sessions = append(e.clients, c), append(e.sessions, s)
	}
	return nil
}

func (e *etcd) stop() {
	for _, c := range e.clients {
		c.Close()
	}
	for _, p := range e.processes {
		p.kill()
	}
	e.disks.close()
	*e = etcd{programs: e.programs, nodes: e.nodes, disks: e.disks}
}

func (e *etcd) cpu() load.CPU {
	var all []int
	for _, p := range e.processes {
		all = append(all, p.PID)
	}
	return load.CPUOf(all...)
}

// pairs has as many callers as locks are under way; they share the connections of all sessions, whatever conns is.
func (e *etcd) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	held := make([]*concurrency.Mutex, conns*depth)
	r, err := loop(len(held), e.cpu(), d, func(_ context.Context, client int) (int, error) {
		// Acquire and release are separate steps, so that the acquire is timed alone.
		if m := held[client]; m != nil {
			held[client] = nil
			return 0, m.Unlock(context.Background())
		}
		held[client] = concurrency.NewMutex(e.sessions[client%sessions], fmt.Sprintf("/own/%015d", client))
		return 1, held[client].Lock(context.Background())
	})
	return r, errors.Join(err, unlockAll(held))
}

// handOvers has each client be an owner of its own: a Mutex belongs to its session.
func (e *etcd) handOvers(waiters int, d time.Duration) (load.Result, error) {
	for len(e.owners) <= waiters {
		s, err := concurrency.NewSession(e.clients[len(e.owners)%sessions], concurrency.WithTTL(600)) // longer than all runs: hardly any keep-alives
		if err != nil {
			return load.Result{}, err
		}
		e.owners = append(e.owners, s)
	}
	key := fmt.Sprintf("/hot-%d", time.Now().UnixNano()) // who was cancelled while he queued may still stand in the queue of the last one
	return loop(waiters+1, e.cpu(), d, func(ctx context.Context, client int) (int, error) {
		m := concurrency.NewMutex(e.owners[client], key)
		if err := m.Lock(ctx); err != nil {
			return 0, err
		}
		return 1, m.Unlock(context.Background())
	})
}

func unlockAll(held []*concurrency.Mutex) error {
	errs := make([]error, len(held))
	var all sync.WaitGroup
	for i, m := range held {
		if m != nil {
			all.Go(func() { errs[i] = m.Unlock(context.Background()) }) // ends with the request
		}
	}
	all.Wait()
	return errors.Join(errs...)
}
