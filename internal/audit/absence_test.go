package audit

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

func TestMembersThatKnowLessOfAnAbsenceDoNotDisagree(t *testing.T) {
	member := func(id string, absence locktable.Absence) string {
		return dirWith(t, func(w locktable.Witness) {
			w.Granted(&locktable.GrantEvent{Token: 1, Keys: set("door#0"), Serial: 7, ID: id, Waited: time.Hour, Absence: absence})
		})
	}
	unaware := member("buyer", locktable.Absence{})
	restored := member("buyer", locktable.Absence{WasAway: true})
	whole := member("buyer", locktable.Absence{WasAway: true, Total: 1500 * time.Millisecond})
	for _, c := range []struct {
		dirs    []string
		wasAway bool
		away    float64
	}{
		{[]string{unaware}, false, 0},
		{[]string{unaware, restored}, true, 0},
		{[]string{unaware, whole, restored}, true, 1.5},
		{[]string{whole, restored, unaware}, true, 1.5},
	} {
		report, events := readDirs(t, c.dirs...)
		if !complete(report) || len(events) != 1 || events[0].WasAway != c.wasAway || events[0].Away != c.away {
			t.Errorf("got %+v and %+v, want %v and %v s", report, events, c.wasAway, c.away)
		}
	}
	if report, _ := readDirs(t, whole, member("another", locktable.Absence{})); len(report.Faults) != 1 {
		t.Errorf("members that disagree on the buyer: %+v", report)
	}
}
