package conformance

import (
	"bytes"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// peakBytes is the most memory that the daemon has had resident (Linux).
func (c *child) peakBytes(t testing.TB) int {
	t.Helper()
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", c.cmd.Process.Pid))
	if err != nil {
		t.Skipf("the resident set cannot be read here: %v", err)
	}
	for line := range bytes.Lines(status) {
		if rest, ok := bytes.CutPrefix(line, []byte("VmHWM:")); ok {
			kib, err := strconv.Atoi(string(bytes.TrimSuffix(bytes.TrimSpace(rest), []byte(" kB"))))
			if err != nil {
				t.Fatal(err)
			}
			return kib << 10
		}
	}
	t.Fatal("no VmHWM in the status of the daemon")
	return 0
}

// As many clients as there may be pour releases and read the answers: the daemon stays within the memory that
// OPERATIONS.md says.
func TestPouredReleasesAreBounded(t *testing.T) {
	slow.Test(t) // loads every core with a thousand clients
	const (
		clients   = 1000
		loops     = 2
		mostBytes = loops * 300 << 20 // OPERATIONS.md, "Sizing"
	)
	d := spawn(t, fmt.Sprintf("EVENT_LOOPS=%d", loops))
	idle := d.peakBytes(t)
	frames := bytes.Repeat(clientWires["v1"].AppendRelease(nil, 0, 1, []byte("k")), 1<<13)
	var all sync.WaitGroup
	defer all.Wait()
	stop := make(chan struct{})
	var conns []net.Conn
	defer func() {
		close(stop)
		for _, c := range conns {
			c.Close()
		}
	}()
	for range clients {
		c, err := d.login(t, "v1", "")
		if err != nil {
			t.Fatal(err)
		}
		_ = c.conn.SetDeadline(time.Time{}) // a slow machine pours for minutes
		conns = append(conns, c.conn)
	}
	for _, c := range conns {
		all.Go(func() { _, _ = io.Copy(io.Discard, c) }) // ends with the connection
		all.Go(func() {                                  // ends with stop, or with the connection
			defer c.Close()
			for {
				select {
				case <-stop:
					return
				default:
					if _, err := c.Write(frames); err != nil {
						return
					}
				}
			}
		})
	}
	eventually(t, 5*time.Minute, "enough is poured", func() bool {
		return d.metric(t, "ticketing_received_bytes_total") >= pouredBytes || d.metric(t, "ticketing_connections") == 0
	})
	t.Logf("resident: %d MB idle, %d MB at most", idle>>20, d.peakBytes(t)>>20)
	if peak := d.peakBytes(t); peak > mostBytes {
		t.Errorf("%d MB resident, want %d at most", peak>>20, mostBytes>>20)
	}
}
