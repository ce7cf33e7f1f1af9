package fleet

import "testing"

// Without a first token, the recovered cluster would issue the old tokens again.
func TestARecoveredClusterNeedsAFirstToken(t *testing.T) {
	if err := new(Fleet).StartRecovered(t.Context(), nil, 0); err == nil {
		t.Fatal("it started without a first token")
	}
}
