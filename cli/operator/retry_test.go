package operator

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
)

func TestSemaphoreChangesAreRetriedOnlyIfTheyHadNoEffect(t *testing.T) {
	for status, want := range map[int]int{http.StatusServiceUnavailable: exitGood, http.StatusBadGateway: exitBad} {
		var requests atomic.Int32
		node := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) == 1 {
				w.WriteHeader(status)
			}
			_, _ = w.Write([]byte("{}"))
		}))
		t.Cleanup(node.Close)
		if code, _, errs := (console{}).ask("", "semaphore", "close", "door", "--admin", node.URL); code != want {
			t.Errorf("after %d: exit code %d, want %d: %s", status, code, want, errs)
		}
	}
}
