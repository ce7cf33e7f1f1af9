package main

import (
	"errors"
	"fmt"

	"github.com/ticketing-go/ticketing/bench/load"
)

// noLocks is ticketingd built with the tag nolocks. It differs only in the lock table, so it has the
// server's busy polling, gathered reads, batches and runtime settings.
type noLocks struct{ ours }

func (n *noLocks) name() string { return "No-op baseline" }

func (n *noLocks) how() string {
	return "the server with a no-op lock table; one hot key is relayed in FIFO order, and there are no leases or checks"
}

// isBaseline reports whether p is the limit of this machine, which includes that of the load generator.
func isBaseline(p peer) bool {
	_, is := p.(*noLocks)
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
