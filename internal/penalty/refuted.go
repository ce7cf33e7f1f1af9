package penalty

import (
	"crypto/sha256"
	"sync"
)

// maxRefuted is how many tokens a Refuted holds. It then starts afresh, and each outdated token counts as one more guess.
const maxRefuted = 4096

// Refuted holds the digests of tokens that a listener has rejected. Repeating one of them is no guess, and so must not use up
// the guesses of an address that correct clients share. The zero value is empty, and it is safe for concurrent use.
//
// A listener must not let the response depend on whether a token is in the set, because an outdated token hints at its successor.
type Refuted struct {
	mu      sync.Mutex
	digests map[[sha256.Size]byte]struct{}
}

// Add records a rejected token, and reports whether it is new.
func (r *Refuted) Add(digest [sha256.Size]byte) (isNew bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if _, known := r.digests[digest]; known {
		return false
	}
	if r.digests == nil || len(r.digests) >= maxRefuted {
		r.digests = make(map[[sha256.Size]byte]struct{})
	}
	r.digests[digest] = struct{}{}
	return true
}

// Clear forgets all tokens. After the valid tokens have changed, every token is a guess again.
func (r *Refuted) Clear() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.digests = nil
}
