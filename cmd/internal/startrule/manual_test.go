package startrule

import (
	"os"
	"strings"
	"testing"
)

// example is a start, and its effects.
type example struct{ last, given, stored, want string }

const (
	controls      = "rate=5/s capacity=9 open-at=+1h shuffle"
	countdown     = "not_open opens=+3h"
	drawCountdown = countdown + " draw"
)

// examples has each row of the manual's tables, word for word.
var examples = map[string][]example{
	"The semaphore does not exist. | Applied | Applied": {
		{unknown, controls, "", "rate capacity open-at shuffle"},
		{controls, controls, "", "rate capacity open-at shuffle"},
	},
	"The flag is the same as at the last start. | Ignored | Ignored": {
		{controls, controls, countdown, ""},
		{controls, controls, "open", ""},
		{"open-at=+1h", "open-at=+60m", countdown, ""},
		{"open-at=2001-06-02T10:00Z", "open-at=2001-06-02T12:00+02:00", "open inside", ""},
	},
	"The flag has changed. | Applied | Applied before the opening, and to an open door with nobody waiting or inside": {
		{"rate=5/s capacity=9", "rate=6/s capacity=9", "open waiting", "rate"},
		{"rate=5/s capacity=9", "rate=5/s capacity=8", "paused", "capacity"},
		{"open-at=+1h shuffle", "open-at=+2h shuffle", drawCountdown + " waiting", "open-at"},
		{"open-at=+1h", "open-at=now", countdown, "open-at"},
		{"open-at=+1h", "open-at=+1h shuffle", countdown, "shuffle"},
		{"", "open-at=+1h shuffle", "open", "open-at shuffle"},
		{"", "open-at=2001-01-01T10:00Z", "open inside", ""},
		{"open-at=+1h", "open-at=+1h shuffle", "open", ""},
	},
	"The flag is gone. | The control stays. | The opening stays. Removing only `--shuffle` is a change.": {
		{controls, "", drawCountdown, ""},
		{"open-at=+1h shuffle", "open-at=+1h", drawCountdown, "shuffle"},
	},
	"The last start is unknown, as without a data directory. | Applied | Ignored": {
		{unknown, controls, countdown, "rate capacity"},
		{unknown, controls, "open waiting", "rate capacity"},
		{controls, controls + " ticketing", countdown, "rate capacity"},
	},

	"`--open-at` names another time in the future | the sale has opened and has buyers, or the door is paused or closed": {
		{"", "open-at=+1h", "open waiting", "pause"},
		{"", "open-at=+1h", "open inside", "pause"},
		{"", "open-at=+1h", "open offered", "pause"},
		{"", "open-at=+1h", "paused", "pause"},
		{"", "open-at=+1h", "closed", "pause"},
		{"", "open-at=+1h", "paused opens=+3h", "pause open-at"},
		{"", "open-at=+1h", countdown + " waiting", "open-at"},
	},
	"`--shuffle` is added or removed before the opening, or comes with a new `--open-at` | the door has the other order, and buyers wait": {
		{"open-at=+1h", "open-at=+1h shuffle", countdown + " waiting", "pause"},
		{"open-at=+1h shuffle", "open-at=+1h", drawCountdown + " waiting", "pause"},
		{"open-at=+1h shuffle", "open-at=+2h shuffle", countdown + " waiting", "pause open-at"},
		{"open-at=+1h", "open-at=+1h shuffle", drawCountdown + " waiting", ""},
		{"open-at=+1h", "open-at=+2h", drawCountdown + " waiting", "open-at"},
	},
	"`--ticketing` is gone | the gate starts a server of its own, whatever the cluster's door says. With `--rooms`, each room that has a door there waits.": {
		{"ticketing", "", "", "pause capacity"},
		{"ticketing", "", "open", "pause"},
		{"ticketing open-at=+1h", "open-at=+1h", "", "pause capacity open-at"},
		{"ticketing rooms", "rooms", "open", "pause"},
		{"", "ticketing", "open", ""},
	},
	"`--rooms` is gone | a room has not ended, unless `--semaphore` [names one](#rooms)": {
		{"rooms", "", "room=rock", "pause capacity"},
		{"rooms", "", "open room=door", "pause"},
		{"rooms", "", "open unreadable", "pause"},
		{"rooms", "semaphore=jazz", "open room=rock", "pause"},
		{"rooms", "semaphore=rock", "room=rock", "pause capacity"},
		{"rooms", "semaphore=rock", "open room=rock", ""},
		{"rooms", "", "open", ""},
	},
	"`--semaphore` has changed or is gone | the new door would admit at once, and the former one has a countdown or a presale. " +
		"An existing door on a cluster is exempt.": {
		{"semaphore=rock", "", "former=not_open", "pause capacity"},
		{"semaphore=rock", "semaphore=jazz", "open former=open former-presale", "pause"},
		{"semaphore=rock ticketing", "ticketing rate=5/s", "former=not_open", "pause rate capacity"},
		{"semaphore=rock", "codes", "open former=open former-presale", ""},
		{"semaphore=rock", "", "open former=closed former-presale", ""},
		{"semaphore=rock", "", "open former=open", ""},
		{"semaphore=rock", "open-at=+1h", "former=not_open", "capacity open-at"},
		{"semaphore=rock ticketing", "ticketing", "open former=not_open", ""},
	},
}

// manualRows returns the rows of the tables in the manual's section on restarts, without their headers.
func manualRows() (rows []string) {
	_, section, _ := strings.Cut(string(must(os.ReadFile("../../../docs/GATE-REFERENCE.md"))), "\n### Flags at a restart\n")
	section, _, _ = strings.Cut(section, "\n#")
	for line := range strings.Lines(section) {
		switch {
		case strings.HasPrefix(line, "| ---"):
			rows = rows[:len(rows)-1]
		case strings.HasPrefix(line, "|"):
			rows = append(rows, strings.Trim(line, "| \n"))
		}
	}
	return rows
}

func TestRuleFollowsTheManual(t *testing.T) {
	rows := manualRows()
	if len(rows) != len(examples) {
		t.Errorf("the manual has %d rows, and %d have examples", len(rows), len(examples))
	}
	for _, row := range rows {
		if len(examples[row]) == 0 {
			t.Errorf("this row has no example: %s", row)
		}
		for _, e := range examples[row] {
			if got := effects(changeOf(e.last, e.given).Decide(storedOf(e.stored), now)); got != e.want {
				t.Errorf("%s\nfrom %q to %q at %q: got %q, want %q", row, e.last, e.given, e.stored, got, e.want)
			}
		}
	}
}
