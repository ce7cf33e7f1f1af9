package main

import (
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
)

const placeOfEarlier = "earlier: written by scripts/peers"

// earlier is Ticketing served by the binary of an earlier release.
type earlier struct{ peer }

func (e earlier) name() string    { return e.peer.name() + ", earlier release" }
func (e earlier) version() string { return "given by --old" }

// releases pairs this tree with an earlier release, under the single-threaded generator, the multi-threaded Go client and HTTP.
func releases(server, old string) (peers []peer) {
	for _, setup := range []ours{{nodes: 1}, {nodes: 1, library: true}, {nodes: 3}} {
		now := setup
		now.bin = server
		before := setup
		before.bin = old
		peers = append(peers, &now, earlier{&before})
	}
	return append(peers, &httpLocks{ours{bin: server, nodes: 1}}, earlier{&httpLocks{ours{bin: old, nodes: 1}}},
		&httpLocks{ours{bin: server, nodes: 3}}, earlier{&httpLocks{ours{bin: old, nodes: 3}}})
}

// fewClients is the load between one client and many, on which busy polling could lose.
func fewClients() measure {
	return measure{"pairs/s, 4 × 1", false, func(p peer, d time.Duration) (load.Result, error) { return p.pairs(4, 1, d) }}
}
