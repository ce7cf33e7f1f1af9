package startrule

import (
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// combine returns every text that has one option of each list.
func combine(lists ...[]string) []string {
	texts := []string{""}
	for _, options := range lists {
		var longer []string
		for _, text := range texts {
			for _, option := range options {
				longer = append(longer, text+" "+option)
			}
		}
		texts = longer
	}
	return texts
}

var (
	allFlags = append(combine(
		[]string{"", "ticketing"},
		[]string{"", "semaphore=rock"},
		[]string{"", "rate=5/s capacity=9 codes"},
		[]string{"", "open-at=now", "open-at=2001-01-01T10:00Z", "open-at=+1h", "open-at=+1h shuffle", "open-at=+3h shuffle"},
	), "rooms", "rooms ticketing")
	allDoors = combine(
		[]string{"open", countdown, "paused", "paused opens=+3h", "closed"},
		[]string{"", "draw"},
		[]string{"", "waiting", "inside"},
		[]string{"former=not_open room=rock"},
	)
)

func TestRestartWithTheSameFlagsChangesNothing(t *testing.T) {
	for _, last := range append(allFlags, unknown) {
		for _, given := range allFlags {
			again := Compare(changeOf(last, given).Record(), flagsOf(given))
			if doubt := again.Doubt(now); doubt != "" {
				t.Fatalf("after %q, a second start with %q has the doubt %q", last, given, doubt)
			}
			for _, door := range allDoors {
				if got := effects(again.Decide(storedOf(door), now)); got != "" {
					t.Fatalf("after %q, a second start with %q at %q does %q", last, given, door, got)
				}
			}
		}
	}
}

func TestWhatAStartKnowsWithoutItsDoor(t *testing.T) {
	for _, last := range append(allFlags, unknown) {
		for _, given := range allFlags {
			change := changeOf(last, given)
			for _, door := range allDoors {
				plan := change.Decide(storedOf(door), now)
				hasConflict := plan.Conflict != ""
				setsControls := plan.Schedule != reservation.Controls{} || plan.Limits != reservation.Controls{}
				switch {
				case hasConflict && change.Doubt(now) == "":
					t.Fatalf("from %q to %q at %q: a conflict without a doubt", last, given, door)
				case hasConflict != (len(plan.Choices) > 0), len(plan.Conflict) > 255:
					t.Fatalf("from %q to %q at %q: %q has the choices %q", last, given, door, plan.Conflict, plan.Choices)
				case setsControls && !change.NeedsAdmin():
					t.Fatalf("from %q to %q at %q: controls without admin access", last, given, door)
				}
			}
		}
	}
}

func TestAdvice(t *testing.T) {
	for _, e := range []example{
		{"", "open-at=+1h", "open waiting offered", "removes 21 waiting and 0 inside"},
		{"", "open-at=+1h", "paused offered inside", "removes 12 waiting and 2 inside"},
		{"", "open-at=+1h", "open offered", "to postpone the stored sale"},
		{"codes", "codes open-at=+1h", "open used", "codes that have ordered in the stored sale cannot order again"},
	} {
		plan := changeOf(e.last, e.given).Decide(storedOf(e.stored), now)
		notes := slices.Concat(plan.ScheduleNotes, plan.Choices)
		if !slices.ContainsFunc(notes, func(note Note) bool { return strings.Contains(note.Text, e.want) }) {
			t.Errorf("from %q to %q at %q: %q lacks %q", e.last, e.given, e.stored, notes, e.want)
		}
	}
}

func TestAdvisedResetKeepsADoorPublicUnlessTheGateHasCodes(t *testing.T) {
	for _, e := range []example{
		{"", "open-at=+1h", "open waiting", ""},
		{"", "open-at=+1h shuffle", "open waiting public", " --public --shuffle"},
		{"", "open-at=+1h codes", "open waiting public draw", ""},
		{"open-at=+2h shuffle", "open-at=+1h codes", "open waiting public draw", " --shuffle=false"},
	} {
		command := changeOf(e.last, e.given).Decide(storedOf(e.stored), now).Choices[0].Command
		if got := strings.Join(command, " "); got != "reset --open-at 2001-06-01T13:00:00Z"+e.want {
			t.Errorf("with %q at %q: %s", e.given, e.stored, got)
		}
	}
}
