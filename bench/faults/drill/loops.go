package main

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
)

const loopsSetting = "EVENT_LOOPS="

// eventLoops returns the nodes' EVENT_LOOPS: that of -env, or else one that follows from the seed.
// The kind of drill counts too, because CI gives all drills the same seed.
func (s *settings) eventLoops() string {
	for _, setting := range slices.Backward(s.env) {
		if loops, given := strings.CutPrefix(setting, loopsSetting); given {
			return loops
		}
	}
	choices := []string{"1", "2", "8"}
	kind := fmt.Sprint(s.name, s.shape, s.nodes, s.durable, s.places, s.reservations, s.expected)
	rnd := rand.New(rand.NewPCG(s.seed, uint64(crc32.ChecksumIEEE([]byte(kind)))))
	return choices[rnd.IntN(len(choices))]
}
