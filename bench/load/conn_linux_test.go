package load

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"
)

// Each further epoll instance would wake a thread for every reply.
func TestOnlyTheGeneratorPollsItsConnections(t *testing.T) {
	p, err := newPoller(forgetful(t, "", nil), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = p.Close() }()
	var socket unix.Stat_t
	if err := unix.Fstat(p.conns[0].fd, &socket); err != nil {
		t.Fatal(err)
	}
	files, err := filepath.Glob("/proc/self/fdinfo/*")
	if err != nil {
		t.Fatal(err)
	}
	pollers := 0
	for _, file := range files {
		// A descriptor may have been closed since the listing.
		info, _ := os.ReadFile(file)
		pollers += strings.Count(string(info), fmt.Sprintf(" ino:%x ", socket.Ino))
	}
	if pollers != 1 {
		t.Errorf("%d epoll instances watch the connection, want 1", pollers)
	}
}
