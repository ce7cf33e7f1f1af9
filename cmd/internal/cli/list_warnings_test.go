package cli

import (
	"io"
	"strings"
	"sync"
	"testing"
)

// serialWriter lets a warning and a command's output share a buffer, as they share a file.
type serialWriter struct {
	mu sync.Mutex
	to io.Writer
}

func (w *serialWriter) Write(p []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.to.Write(p)
}

func TestLockWarnsOfAnotherCluster(t *testing.T) {
	t.Parallel()
	const successor = "hello sequence=1 key=a:1\non join: hello sequence=2 key=a:1; granted"
	for _, c := range []struct {
		script, flags string
		warnings      int
	}{
		{successor, "", 1},
		{successor, "--json", 0},
		{"hello sequence=1 key=a:1\non join: cut", "", 0},
		{"hello sequence=1 flags=3\non join: hello sequence=2 flags=3; granted", "", 0}, // a restart in memory
	} {
		user := server(t, c.script)
		// A second address leaves one connection to the first, so that no other still reports the former cluster.
		user["TICKETING_ADDR"] += "," + server(t, "on connect always: cut")["TICKETING_ADDR"]
		code, _, errs := user.run(strings.Fields("lock k " + c.flags + " -- true")...)
		shown := strings.Count(errs, "now leads to another cluster")
		if shown != c.warnings || strings.Count(errs, "warning:") != c.warnings {
			t.Errorf("%q %s: exit code %d, %q; want %d warnings", c.script, c.flags, code, errs, c.warnings)
		}
	}
}
