package main

import (
	"fmt"
	"os"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
)

const placeOfUnawaited = "unawaited: written by scripts/peers"

// callersPerConnection are the sizes of batch that a peer may use.
var callersPerConnection = []int{1, 16, 64}

// withoutAwaiting compares durable services whose callers do not wait for a release, on slow disks and on the machine's own.
func withoutAwaiting(server, programs string) (peers []peer) {
	for _, disks := range []slowDisks{slowDisksBeside(server), {}} {
		peers = append(peers,
			&ours{bin: server, nodes: 3, durable: true, disks: disks, library: true},
			fastestForm{newReplicatedRedis(programs, disks)},
			fastestForm{newReplicatedPostgres(programs, disks)},
		)
	}
	return peers
}

// pipeliner is a peer that can also send its releases in one write with the next acquires.
type pipeliner interface {
	peer
	// pipelinedPairs is pairs in that form. The depth acquires of a connection share one commit.
	pipelinedPairs(conns, depth int, d time.Duration) (load.Result, error)
}

// fastestForm measures each form of a peer's pairs, and keeps the best result. Its handoffs have only one form, which is pipelined.
type fastestForm struct{ pipeliner }

func (f fastestForm) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	best, err := f.pipeliner.pairs(conns, depth, d)
	if err != nil {
		return best, err
	}
	f.report("awaited", conns, best)

	callers := conns * depth
	for _, batch := range callersPerConnection {
		if batch > callers {
			break
		}
		r, err := f.pipelinedPairs(callers/batch, batch, d)
		if err != nil {
			return r, err
		}
		f.report("pipelined", callers/batch, r)
		if r.GrantsPerSecond > best.GrantsPerSecond {
			best = r
		}
	}
	return best, nil
}

func (f fastestForm) report(form string, conns int, r load.Result) {
	fmt.Fprintf(os.Stderr, "   %s, %s, connections: %d, pairs/s: %.0f\n", f.name(), form, conns, r.GrantsPerSecond)
}
