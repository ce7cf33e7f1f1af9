package startrule

import (
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/input"
)

// now is long past, so a rule that read the real clock would fail.
var now = time.Date(2001, time.June, 1, 12, 0, 0, 0, time.UTC)

// unknown stands for the flags of a start that has left no record.
const unknown = "unknown"

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// flagsOf takes flags without dashes, such as "open-at=+1h shuffle".
func flagsOf(text string) Flags {
	f := Flags{Semaphore: DefaultSemaphore, OwnServer: true, Visit: time.Second}
	for flag := range strings.FieldsSeq(text) {
		switch name, value, _ := strings.Cut(flag, "="); name {
		case "rate":
			f.Controls.Rate = value
		case "capacity":
			f.Controls.Capacity = new(must(strconv.Atoi(value)))
		case "open-at":
			f.OpenAt = value
			f.Controls.OpenAt = must(input.Opening(value, now))
		case "shuffle":
			f.Shuffle = true
		case "codes":
			f.Codes = true
		case "semaphore":
			f.Semaphore = value
		case "rooms":
			f.Calendar = "rooms.csv"
		case "ticketing":
			f.OwnServer = false
		default:
			panic(flag)
		}
	}
	return f
}

// storedOf takes a door's state and what else is stored, such as "paused opens=+1h waiting". Without a state, there is no door.
func storedOf(text string) (stored Stored) {
	door := &reservation.Sale{Rate: "7/s", Capacity: 77}
	for word := range strings.FieldsSeq(text) {
		switch name, value, _ := strings.Cut(word, "="); name {
		case "open", "not_open", "paused", "closed":
			door.State = reservation.SemaphoreState(name)
			stored.Door = door
		case "opens":
			door.OpenAt = must(input.Opening(value, now))
		case "draw":
			door.Shuffle = true
		case "waiting":
			door.Waiting = 9
		case "inside":
			door.Inside += 2
		case "offered":
			door.Inside += 12
			door.Offered = 12
		case "used":
			door.Funnel.Admitted = 5
		case "public":
			stored.IsPublic = true
		case "former":
			stored.FormerState = reservation.SemaphoreState(value)
		case "former-presale":
			stored.FormerIsPresale = true
		case "room":
			stored.Rooms = append(stored.Rooms, value)
		case "unreadable":
			stored.RoomsAreUnknown = true
		default:
			panic(word)
		}
	}
	return stored
}

func changeOf(last, given string) *Change {
	var record gatedir.Flags
	if last != unknown {
		first := Compare(record, flagsOf(last))
		record = first.Record()
	}
	return new(Compare(record, flagsOf(given)))
}

// effects names what a plan does, such as "pause rate open-at".
func effects(p Plan) string {
	var names []string
	for _, effect := range []struct {
		name string
		is   bool
	}{
		{"pause", p.Conflict != ""},
		{"rate", p.Schedule.Rate != "" || p.Limits.Rate != ""},
		{"capacity", p.Schedule.Capacity != nil || p.Limits.Capacity != nil},
		{"open-at", !p.Schedule.OpenAt.IsZero() || p.Schedule.OpenNow},
		{"shuffle", p.Schedule.Shuffle != nil},
	} {
		if effect.is {
			names = append(names, effect.name)
		}
	}
	return strings.Join(names, " ")
}
