package main

import (
	"slices"
	"strings"
)

const placeOfDirect = "direct: written by scripts/peers"

// standardHTTP is Ticketing with HTTP_DIRECT=off.
type standardHTTP struct{ peer }

func (s standardHTTP) name() string { return s.peer.name() + ", `HTTP_DIRECT=off`" }

// httpPaths pairs the direct HTTP path with Go's standard server, on one node and on three.
func httpPaths(server string) (peers []peer) {
	for _, nodes := range []int{1, 3} {
		direct := &httpLocks{ours{bin: server, nodes: nodes}}
		standard := &httpLocks{ours{bin: server, nodes: nodes, env: []string{"HTTP_DIRECT=off"}}}
		peers = append(peers, direct, standardHTTP{standard})
	}
	return peers
}

// unpipelined leaves out the load that HTTP clients cannot make.
func unpipelined(columns []measure) []measure {
	return slices.DeleteFunc(columns, func(m measure) bool { return strings.HasSuffix(m.name, "× 16") })
}
