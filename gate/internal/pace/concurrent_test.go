package pace

import (
	"log/slog"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

type lineCounter struct{ atomic.Int64 }

func (c *lineCounter) Write(line []byte) (int, error) {
	c.Add(1)
	return len(line), nil
}

func TestACrowdLogsAFaultOnce(t *testing.T) {
	const callsPerInterval, crowd, calls = 8, 4, 100_000
	var lines lineCounter
	var ticks atomic.Int64
	l := NewLog(slog.New(slog.NewTextHandler(&lines, nil)), func() time.Time { return time.Unix(ticks.Add(1)/callsPerInterval, 0) })
	var requests sync.WaitGroup
	for range crowd {
		requests.Go(func() { // ends after its calls
			for range calls {
				l.WarnEvery(time.Second, "the shop does not respond")
			}
		})
	}
	requests.Wait()
	gatetest.Equal(t, "at most one line per interval", lines.Load() <= 1+crowd*calls/callsPerInterval, true)
}
