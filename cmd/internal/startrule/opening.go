package startrule

import (
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func (d *decision) hasOpened() bool {
	if IsShut(d.door) {
		return !d.door.OpenAt.After(d.now)
	}
	return d.door.State == reservation.SemaphoreOpen
}

// planOpening decides what --open-at and --shuffle mean for an existing door.
func (d *decision) planOpening() {
	door, at := d.door, d.given.Controls.OpenAt
	isAhead := at.After(d.now) && !at.Equal(door.OpenAt)
	isNextSale := isAhead && d.hasNewOpening
	isUnused := door.State == reservation.SemaphoreOpen && door.Waiting+door.Inside == 0
	switchesOwnDoor := d.Lost == SemaphoreFlag && d.given.OwnServer
	switch {
	case d.given.OpenAt == "":
	case !d.hasOpened(), isNextSale && isUnused:
		d.planCountdown()
		d.noteSchedule()
	case isNextSale, isAhead && switchesOwnDoor:
		d.disputeOpening(at, "this sale has already opened")
	case d.hasNewShuffle:
		d.Notes = append(d.Notes, notef("the change of --shuffle is ignored, because the sale has already opened"))
	case !at.IsZero() && at.Equal(door.OpenAt):
	case d.hasNewOpening, at.After(d.now):
		const ignored = "--open-at and --shuffle are ignored, because the sale has already opened (it is %s)%s"
		d.Notes = append(d.Notes, notef(ignored, door.State, d.whyOpeningIsKept()))
	}
}

// planCountdown is for a door that can take another opening.
func (d *decision) planCountdown() {
	door, at := d.door, d.given.Controls.OpenAt
	keepsOtherOpening := !d.hasNewOpening && !at.Equal(door.OpenAt)
	switch {
	case d.hasNewOpening:
		d.Schedule = reservation.Controls{OpenAt: at, OpenNow: at.IsZero()}
	case keepsOtherOpening:
		at = door.OpenAt
		d.Notes = append(d.Notes, notef("the opening stays at %s%s", at.Format(time.RFC3339), d.whyOpeningIsKept()))
	}
	if !at.After(d.now) {
		return
	}

	// A draw that an operator has added outlasts a new opening without the flag.
	asksForOrder := d.hasNewShuffle || (d.given.Shuffle && d.hasNewOpening)
	switch {
	case d.given.Shuffle == door.Shuffle:
	case asksForOrder && door.Waiting > 0:
		d.disputeOpening(at, "the draw cannot be switched while buyers wait")
		return
	case asksForOrder:
		d.Schedule.Shuffle = new(d.given.Shuffle)
	case d.given.Shuffle && !keepsOtherOpening:
		d.Notes = append(d.Notes, notef("--shuffle is ignored, because it is not known to have changed since the last start"))
	}
	if IsShut(door) && d.hasNewOpening {
		d.disputeOpening(at, fmt.Sprintf("a %s door does not open by itself", door.State))
	}
}

// whyOpeningIsKept returns a clause to append, if --open-at does not count as changed.
func (d *decision) whyOpeningIsKept() string {
	switch {
	case !d.hasSameDoor:
		return "; no data directory has the flags of the last start, so set the opening with ticketing semaphore set"
	case !d.hasNewOpening:
		return fmt.Sprintf("; --open-at %s has not changed since the last start", d.given.OpenAt)
	}
	return ""
}

// disputeOpening records that the door cannot have the sale that the flags describe, which opens at that time.
func (d *decision) disputeOpening(at time.Time, obstacle string) {
	flags := "--open-at " + at.Format(time.RFC3339)
	if d.given.Shuffle {
		flags += " --shuffle"
	}
	d.Conflict = fmt.Sprintf("a gate was started with %s, but %s", flags, obstacle)
	d.offerOpening(at)
}

// noteSchedule describes what Schedule does to an existing door.
func (d *decision) noteSchedule() {
	door, openAt := d.door, d.given.OpenAt
	add := func(note Note) { d.ScheduleNotes = append(d.ScheduleNotes, note) }
	d.IsDraw = door.Shuffle
	if d.Schedule.Shuffle != nil {
		d.IsDraw = *d.Schedule.Shuffle
		add(notef("--shuffle=%t replaced the semaphore's order of admission", d.IsDraw))
	}
	switch {
	case !d.hasNewOpening:
		return
	case d.hasOpened():
		add(notef("--open-at %s has shut the door until then; it was open, and nobody was waiting or inside", openAt))
	case !d.Schedule.OpenAt.Equal(door.OpenAt): // another gate or an operator may have set it already
		add(notef("--open-at %s replaced the semaphore's opening at %s", openAt, door.OpenAt.Format(time.RFC3339)))
	}
	if d.given.Codes && d.hasOpened() && door.Funnel.Admitted > 0 {
		add(Note{"codes that have ordered in the stored sale cannot order again; for a new event, run", d.reset(d.Schedule.OpenAt)})
	}
	if door.Message != "" {
		add(Note{fmt.Sprintf("buyers still see the message %q; to remove it, run", door.Message), []string{"set", "--message", "''"}})
	}
	d.noteOpening()
}

// noteOpening describes the opening of Schedule, if it has one.
func (d *decision) noteOpening() {
	switch at := d.Schedule.OpenAt; {
	case at.After(d.now):
		d.Countdown = at
	case !at.IsZero():
		d.ScheduleNotes = append(d.ScheduleNotes, notef("--open-at %s has passed, so the sale is open", at.Format(time.RFC3339)))
	}
}
