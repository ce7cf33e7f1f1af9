package httpapi

import (
	"context"
	"crypto/sha256"
	"net/netip"
	"sync/atomic"
	"time"
)

type tokenDigest = [sha256.Size]byte

// shortProof holds the digest of the valid short token that a connection has presented last, if there is one.
type shortProof = atomic.Pointer[tokenDigest]

type shortProofKey struct{}

// withShortProof returns the context for a new connection.
func withShortProof(ctx context.Context) context.Context {
	return context.WithValue(ctx, shortProofKey{}, new(shortProof))
}

// mayJudgeShort reports whether the caller may learn if its short token is valid, and counts a wrong one the first time.
// An address that has used up its guesses may only repeat a token on the connection that has proved it.
func (a *API) mayJudgeShort(ctx context.Context, known *credentials, from netip.Addr, digest tokenDigest, valid bool) bool {
	proof, ok := ctx.Value(shortProofKey{}).(*shortProof)
	if !ok { // an embedded API has no connections
		proof = new(shortProof)
	}
	if proven := proof.Load(); proven != nil && *proven == digest {
		return true
	}
	// A proxy may give one connection to a guesser too, who must not be able to test further tokens against the proof.
	proof.Store(nil)
	now := time.Since(a.started)
	if a.guesses.Exhausted(from, now) {
		return false
	}
	if valid {
		proof.Store(new(digest))
	} else if known.refuted.Add(digest) {
		a.guesses.Failed(from, now)
	}
	return true
}
