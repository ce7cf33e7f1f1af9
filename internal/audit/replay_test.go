package audit

import (
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

func TestOverflowInAReplayLosesOnlyUnwrittenEvents(t *testing.T) {
	dropEvents := func(w locktable.Witness) { w.(*Log).room = 0 }
	dir := t.TempDir()
	before := write(t, dir, grant(1, "a"), grant(2, "b"), grant(3, "c"))
	if after := write(t, dir, dropEvents, grant(1, "a"), grant(2, "b")); after != before {
		t.Errorf("dropping written events added %s", strings.TrimPrefix(after, before))
	}
	after := write(t, dir, dropEvents, grant(2, "b"), grant(3, "c"), grant(4, "d"))
	if got, want := strings.TrimPrefix(after, before), `{"event":"gap","from":4,"next":5}`+"\n"; got != want {
		t.Errorf("added %s, want %s", got, want)
	}
}
