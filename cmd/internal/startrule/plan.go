package startrule

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// DefaultCapacity is that of a new semaphore, and the most that one allows. The rate is the main control.
const DefaultCapacity = locktable.MaxSemaphoreCapacity

// Stored is the stored sale, as a start finds it.
type Stored struct {
	Door     *reservation.Sale // nil if the semaphore does not exist
	IsPublic bool              // an operator has said so with --public

	// These describe the door of the last start, if Change.Lost is SemaphoreFlag.
	FormerState     reservation.SemaphoreState // empty if it does not exist
	FormerIsPresale bool

	// These describe the calendar of the last start, if Change.Lost is RoomsFlag.
	Rooms           []string // those that have not ended
	RoomsAreUnknown bool     // the file cannot be read
}

// Plan is what a start does to its door, in the order of the fields. The pause comes first, or a higher rate or capacity would admit
// waiters before it.
type Plan struct {
	// Conflict says why the door must wait for a decision, or is empty. It names no path, because the server stores at most 255 bytes.
	Conflict string
	// Schedule has the opening and the draw. For a door that does not exist, it has all controls.
	Schedule reservation.Controls
	// Limits has the rate and the capacity.
	Limits reservation.Controls

	// Countdown is the opening of Schedule, if that lies ahead. IsDraw is the door's order after Schedule.
	Countdown time.Time
	IsDraw    bool

	// ScheduleNotes are true once the server has accepted Schedule, and Notes in any case.
	ScheduleNotes, Notes []Note
	// Choices are the operator's ways out of Conflict.
	Choices []Note
}

// Note is a warning for the operator.
type Note struct {
	Text string
	// Command is empty, or the verb and the quoted flags of a semaphore command for the door, which follows Text.
	Command []string
}

func notef(format string, args ...any) Note { return Note{Text: fmt.Sprintf(format, args...)} }

// decision is the work of one call of Decide.
type decision struct {
	*Change
	Plan
	stored Stored
	door   *reservation.Sale // stored.Door
	now    time.Time
}

// Decide returns the plan for a start at the time now.
func (c *Change) Decide(stored Stored, now time.Time) Plan {
	d := decision{Change: c, stored: stored, door: stored.Door, now: now}
	if d.door == nil {
		d.createDoor()
	} else {
		d.planOpening()
		d.planLimits()
	}
	d.checkCapacity()

	lost := ""
	if d.lossAdmitsOthers() {
		lost = c.Lost
		d.addLoss()
	}
	if d.Conflict != "" {
		d.offerStoredSale(lost)
	}
	return d.Plan
}

// InitialControls returns those of a new semaphore.
func (c *Change) InitialControls() reservation.Controls {
	controls := c.given.Controls
	controls.Capacity = cmp.Or(controls.Capacity, new(DefaultCapacity))
	if c.given.Shuffle {
		controls.Shuffle = new(true)
	}
	return controls
}

func (d *decision) createDoor() {
	d.Schedule = d.InitialControls()
	d.IsDraw = d.given.Shuffle
	if d.Schedule.Rate == "" {
		d.ScheduleNotes = append(d.ScheduleNotes, notef("without --rate, buyers are let in as fast as they arrive"))
	}
	d.noteOpening()
}

// lossAdmitsOthers reports whether the lost flag would let in people whom the last start kept out.
func (d *decision) lossAdmitsOthers() bool {
	switch stored := &d.stored; d.Lost {
	case ClusterFlag: // this gate can no longer read that door
		return true
	case RoomsFlag:
		isSeasonOn := stored.RoomsAreUnknown || len(stored.Rooms) > 0
		namesRoom := d.door != nil && d.given.Semaphore != DefaultSemaphore && slices.Contains(stored.Rooms, d.given.Semaphore)
		return isSeasonOn && !namesRoom
	case SemaphoreFlag:
		losesPresale := stored.FormerIsPresale && !d.given.Codes && stored.FormerState != reservation.SemaphoreClosed
		return d.admitsAtOnce() && (losesPresale || stored.FormerState == reservation.SemaphoreNotOpen)
	}
	return false
}

// admitsAtOnce is false for an existing door on a cluster, which belongs to other gates.
func (d *decision) admitsAtOnce() bool {
	if d.door == nil {
		return !d.given.Controls.OpenAt.After(d.now)
	}
	return d.door.State == reservation.SemaphoreOpen && d.given.OwnServer
}

func (d *decision) addLoss() {
	if d.Conflict == "" {
		d.Conflict = fmt.Sprintf("a gate was started without the %s of its last start", d.Lost)
		return
	}
	d.Conflict += fmt.Sprintf("; it also lacks the %s of its last start", d.Lost)
}

// IsShut reports whether door is paused or closed. It is false for nil.
func IsShut(door *reservation.Sale) bool {
	return door != nil && (door.State == reservation.SemaphorePaused || door.State == reservation.SemaphoreClosed)
}
