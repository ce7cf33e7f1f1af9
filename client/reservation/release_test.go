package reservation

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// silentToFirstRelease grants every request, but does not respond to the first DELETE.
func silentToFirstRelease(deletes *atomic.Int32) func(*http.Request) (int, string) {
	return func(r *http.Request) (int, string) {
		switch {
		case r.Method != http.MethodDelete:
			return http.StatusOK, heldFor9s
		case deletes.Add(1) == 1:
			return 0, ""
		}
		return http.StatusNoContent, ""
	}
}

func TestAReleaseThatItsCallerLeavesIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var deletes atomic.Int32
		c := scripted(t, silentToFirstRelease(&deletes))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		began := time.Now()
		is(t, ErrIndeterminate, c.Hold(ctx, Request{Keys: []string{"a"}}, noWork))
		c.Close()
		if took := time.Since(began); took != time.Second+releaseGrace || deletes.Load() != 2 {
			t.Errorf("%d DELETEs in %v", deletes.Load(), took)
		}
	})
}

func TestCloseWaitsForAReleaseWhoseCallerIsStillThere(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var deletes atomic.Int32
		c := scripted(t, silentToFirstRelease(&deletes))
		held := startCall(func() error { return c.Hold(t.Context(), Request{Keys: []string{"a"}}, noWork) })
		began := time.Now()
		c.Close()
		if err := <-held; err == nil || time.Since(began) != drainTimeout {
			t.Errorf("Hold returned %v after %v", err, time.Since(began))
		}
	})
}
