//go:build compat

package compat

import "testing"

func TestTokenDirectoryIsConvertedToPersistAll(t *testing.T) {
	t.Parallel()
	f := startReleased(t, 1)
	before := acquire(t, connect(t, f), "seat", 1)
	f.Kill()
	f.Env = append(f.Env, "PERSIST=all")
	start(t, f, *current)
	held := acquire(t, connect(t, f), "seat", longLease)
	if held <= before {
		t.Errorf("token %d after %d", held, before)
	}
	f.Kill()
	start(t, f, *current)
	must(t, connect(t, f).ReleaseKey([]byte("seat"), held, timeout))
}
