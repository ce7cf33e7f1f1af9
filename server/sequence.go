package server

import (
	"encoding/binary"
	"math/rand/v2"
)

// newSequence returns a random identity for a token sequence, never 0.
func newSequence() uint64 { return rand.Uint64() | 1 }

// storedSequence returns the identity of the token sequence of a standalone node's data directory, never 0.
func storedSequence(id [16]byte) uint64 { return binary.BigEndian.Uint64(id[:]) | 1 }

// sequence identifies the sequence of fencing tokens: the identity changes whenever tokens can repeat. It is 0 until a
// member has joined its cluster. volatile reports that the sequence ends with this process. sequence does not block.
func (s *Server) sequence() (id uint64, volatile bool) {
	if !s.settings.Clustered() {
		return s.ownSequence, s.settings.DataDir == ""
	}
	_, _, fingerprint, formed := s.identity()
	if !formed {
		return 0, false
	}
	return binary.BigEndian.Uint64(fingerprint[:]) | 1, false
}
