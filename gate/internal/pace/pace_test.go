package pace

import (
	"log/slog"
	"strings"
	"testing"
	"time"
)

func TestEachFaultIsLoggedOncePerInterval(t *testing.T) {
	var out strings.Builder
	now := time.Unix(1e9, 0)
	faults := NewLog(slog.New(slog.NewTextHandler(&out, nil)), func() time.Time { return now })
	for range 60 {
		faults.Warn("frequent")
		faults.WarnEvery(time.Minute, "rare")
		now = now.Add(time.Second)
	}
	frequent, rare := strings.Count(out.String(), "frequent"), strings.Count(out.String(), "rare")
	if frequent != 6 || rare != 1 {
		t.Errorf("a minute has %d frequent and %d rare lines, want 6 and 1", frequent, rare)
	}
}
