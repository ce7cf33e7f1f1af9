//go:build compat

package compat

import (
	"fmt"
	"testing"
)

// This tree writes zeros ahead of its log, which a release must take for the log's end, and must overwrite.
func TestReleasesAlternateOnOneLog(t *testing.T) {
	needsLatest(t)
	t.Parallel()
	f := startReleased(t, 3)
	held := map[string]uint64{}
	for i, programs := range []string{*current, *released, *current} {
		f.Kill()
		start(t, f, programs)
		conn := connect(t, f)
		for key, token := range held {
			if second, err := conn.AcquireKey([]byte(key), 1, timeout); err == nil {
				t.Fatalf("%s is held by token %d, and the daemon in %s granted it to %d", key, token, programs, second)
			}
		}
		key := fmt.Sprint("seat-", i)
		held[key] = acquire(t, conn, key, longLease)
	}
}
