package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/client"
)

const keyBytes = 24

var errNoLeader = errors.New("no leader")

// ours is Ticketing, with one node or three.
type ours struct {
	bin     string
	nodes   int
	library bool // callers use the Go client instead of the load generator, and do not wait for releases
	durable bool // with DATA_DIR
	disks   slowDisks
	fleet   *fleet.Fleet
	broker  *client.Broker // nil without library
}

func (o *ours) name() string {
	if o.library {
		return "Ticketing, 3 nodes, Go client" + o.disks.suffix()
	}
	if o.durable {
		return fmt.Sprintf("Ticketing, %d nodes", o.nodes) + o.disks.suffix()
	}
	if o.nodes > 1 {
		return fmt.Sprintf("Ticketing, %d nodes", o.nodes)
	}
	return "Ticketing"
}

func (o *ours) version() string { return "this tree" }

func (o *ours) how() string {
	return "acquire, release; FIFO, with lease and fencing token"
}

func (o *ours) start(ctx context.Context, dir string) (err error) {
	options := fleet.Options{Bin: o.bin, Nodes: o.nodes, Dir: dir, Durable: o.durable, Env: []string{"LOG_LEVEL=error", "MAX_CONNECTIONS=8192"}}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	if err := o.startFleet(ctx, options); err != nil || !o.library {
		return err
	}
	if o.broker, err = client.Open(o.fleet.Nodes[0].Addr, client.Token(o.fleet.Token)); err != nil {
		return err
	}
	return o.broker.WaitReady(ctx)
}

func (o *ours) startFleet(ctx context.Context, options fleet.Options) (err error) {
	o.fleet, err = fleet.New(options)
	if err != nil {
		return err
	}
	for _, n := range o.fleet.Nodes {
		if err := o.disks.mount(n.DataDir()); err != nil {
			return err
		}
	}
	return o.fleet.Start(ctx)
}

func (o *ours) stop() {
	if o.broker != nil {
		o.broker.Close()
	}
	if o.fleet != nil {
		o.fleet.Kill()
	}
	o.disks.close()
}

func (o *ours) cpu() load.CPU {
	var all []int
	for _, n := range o.fleet.Nodes {
		all = append(all, n.PID())
	}
	return load.CPUOf(all...)
}

// serving returns the standalone node, or the leader.
func (o *ours) serving() (*fleet.Node, error) {
	if o.nodes == 1 {
		return o.fleet.Nodes[0], nil
	}
	if leader := o.fleet.Leader(); leader != nil {
		return leader, nil
	}
	return nil, errNoLeader
}

func (o *ours) target() load.Target {
	at := o.fleet.Nodes[0]
	if leader := o.fleet.Leader(); leader != nil {
		at = leader
	}
	return load.Target{Addr: at.Addr, Token: []byte(o.fleet.Token), CPU: o.cpu()}
}

func (o *ours) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	if o.library {
		return o.share(conns*depth, ownKey, d)
	}
	return run(load.OwnKeys(conns, depth, keyBytes, d/5, d), o.target())
}

func (o *ours) handOvers(waiters int, d time.Duration) (load.Result, error) {
	if o.library {
		return o.share(waiters, func(int) string { return ownKey(0) }, d)
	}
	return run(hotKey(waiters, d), o.target())
}

// hotKey is one key that so many wait for.
func hotKey(waiters int, d time.Duration) load.HotKeys {
	return load.HotKeys{Keys: 1, Waiters: waiters, KeyBytes: keyBytes, Warm: d / 5, Measure: d}
}

// share has so many callers use one broker.
func (o *ours) share(callers int, key func(caller int) string, d time.Duration) (load.Result, error) {
	return loop(callers, o.cpu(), d, func(ctx context.Context, caller int) (int, error) {
		ticket, err := o.broker.Acquire(context.Background(), key(caller), client.Lease(10*time.Second), client.Work(time.Second))
		if err != nil {
			return 0, err
		}
		return 1, ticket.Close()
	})
}

// ownKey is the key of a caller, as long as those of the load generator.
func ownKey(caller int) string { return fmt.Sprintf("%0*d", keyBytes, caller) }
