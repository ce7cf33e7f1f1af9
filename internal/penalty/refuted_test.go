package penalty

import (
	"crypto/sha256"
	"fmt"
	"testing"
)

func TestARefutedTokenIsNewOnceAndTheSetIsBounded(t *testing.T) {
	var r Refuted
	add := func(i int) bool { return r.Add(sha256.Sum256(fmt.Append(nil, i))) }
	for _, wantNew := range []bool{true, false} {
		for i := range maxRefuted {
			if got := add(i); got != wantNew {
				t.Fatalf("token %d is new: %v, want %v", i, got, wantNew)
			}
		}
	}
	if !add(maxRefuted) || len(r.digests) > maxRefuted {
		t.Errorf("one more token is not new, or the set has grown to %d", len(r.digests))
	}
	r.Clear()
	if !add(maxRefuted) {
		t.Error("a token is known after Clear")
	}
}
