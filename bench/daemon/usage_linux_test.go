package daemon

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"sync/atomic"
	"testing"
)

// A low reading must neither lower a baseline nor hide a leak, and high readings must not raise a baseline.
func TestUsageIgnoresTheGoroutinesOfScrapes(t *testing.T) {
	readings := []int{19, 21, 23, 22, 21, 24, 21, 22}
	var scrapes atomic.Int64
	admin := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		earlier := int(scrapes.Add(1)) - 1
		_, _ = fmt.Fprintf(w, "%s %d\n%s 0\n", metricGoroutines, readings[earlier%len(readings)], MetricKeys)
	}))
	defer admin.Close()

	p := &Process{Admin: admin.Listener.Addr().String(), PID: os.Getpid()}
	usage, err := p.UsageNow()
	if err != nil {
		t.Fatal(err)
	}
	if usage.Goroutines != 21 {
		t.Errorf("%d goroutines, want 21", usage.Goroutines)
	}
}
