package main

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
)

// noLocks is no service: it shows what is left for locks on our event loop. For a hot key it is a relay (see package ceiling).
type noLocks struct {
	bin          string // of bench/cmd/ceiling
	beside       *ours  // which is started before it, and has as many event loops
	plain, relay *daemon.Process
}

func (n *noLocks) name() string    { return "No-op baseline" }
func (n *noLocks) version() string { return "this tree" }

func (n *noLocks) how() string {
	return "gnet and Ticketing's frames, without a lock table or busy polling; a hot key is relayed in FIFO order, and releases are not checked"
}

func (n *noLocks) start(context.Context, string) (err error) {
	loops, err := daemon.Loops(n.beside.fleet.Nodes[0].Admin)
	if err != nil {
		return err
	}
	if n.plain, err = daemon.StartCeiling(daemon.Options{Bin: n.bin, Args: []string{"-loops", strconv.Itoa(loops)}}); err != nil {
		return err
	}
	n.relay, err = daemon.StartCeiling(daemon.Options{Bin: n.bin, Args: []string{"-loops", "1", "-relay"}})
	return err
}

func (n *noLocks) stop() {
	for _, p := range []*daemon.Process{n.plain, n.relay} {
		if p != nil {
			p.Kill()
		}
	}
}

func (n *noLocks) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	return run(load.OwnKeys(conns, depth, keyBytes, d/5, d), load.Target{Addr: n.plain.Addr, CPU: load.CPUOf(n.plain.PID)})
}

func (n *noLocks) handOvers(waiters int, d time.Duration) (load.Result, error) {
	return run(hotKey(waiters, d), load.Target{Addr: n.relay.Addr, CPU: load.CPUOf(n.relay.PID)})
}

// run puts a load on a server that speaks our wire.
func run(l interface {
	Run(load.Target) (load.Result, error)
}, at load.Target) (load.Result, error) {
	r, err := oneThread(func() (load.Result, error) { return l.Run(at) })
	if err == nil && r.Void != "" {
		err = fmt.Errorf("void: %s", r.Void)
	}
	return r, err
}
