package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
)

// baseline is the server of package ceiling: one process grants every key at once, and another relays a hot key.
type baseline struct {
	bin          string
	beside       *ours // is started first, and has as many event loops
	plain, relay *daemon.Process
}

func (b *baseline) name() string    { return "No-op baseline" }
func (b *baseline) version() string { return "this tree" }

func (b *baseline) how() string {
	return "bare event loops without a lock table or busy polling; a hot key is relayed in FIFO order, and there are no leases or checks"
}

func (b *baseline) start(context.Context, string) error {
	loops, err := daemon.Loops(b.beside.fleet.Nodes[0].Admin)
	if err != nil {
		return err
	}
	b.plain, err = daemon.StartCeiling(daemon.Options{Bin: b.bin, Args: []string{"-loops", strconv.Itoa(loops)}})
	if err != nil {
		return err
	}
	b.relay, err = daemon.StartCeiling(daemon.Options{Bin: b.bin, Args: []string{"-loops", "1", "-relay"}})
	return err
}

func (b *baseline) stop() {
	for _, p := range []*daemon.Process{b.plain, b.relay} {
		if p != nil {
			p.Kill()
		}
	}
}

func (b *baseline) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	return run(load.OwnKeys(conns, depth, keyBytes, d/5, d), load.Target{Addr: b.plain.Addr, CPU: load.CPUOf(b.plain.PID)})
}

func (b *baseline) handOvers(waiters int, d time.Duration) (load.Result, error) {
	return run(hotKey(waiters, d), load.Target{Addr: b.relay.Addr, CPU: load.CPUOf(b.relay.PID)})
}

// isBaseline reports whether p is the baseline, whose rate counts even if the load generator limits it.
func isBaseline(p peer) bool {
	_, is := p.(*baseline)
	return is
}

// errViolation means that the checker has rejected a history. It ends the whole comparison.
var errViolation = errors.New("the lock broke its rules")

// run puts a load on a server that speaks our wire.
func run(l interface {
	Run(load.Target) (load.Result, error)
}, at load.Target) (load.Result, error) {
	r, err := oneThread(func() (load.Result, error) { return l.Run(at) })
	if len(r.Violations) > 0 {
		return r, fmt.Errorf("%w: %s", errViolation, r.Violations[0])
	}
	if err == nil && r.Void != "" {
		err = fmt.Errorf("void: %s", r.Void)
	}
	return r, err
}
