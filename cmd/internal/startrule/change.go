// Package startrule decides what a starting gate does to its door. The decision is a function of the flags of the last start, the
// given flags, the stored sale and the time. The package reads no clock and no file, and calls no server.
//
// A flag that has not changed is never applied, because an operator may have changed its control since. If changed flags and the
// stored sale disagree on who may enter, the door is paused until an operator decides. A start never removes a buyer, and never
// lifts a pause or a closure. The section "Flags at a restart" of docs/GATE-REFERENCE.md has the rule as tables.
package startrule

import (
	"cmp"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/input"
)

// DefaultSemaphore is that of a gate without --semaphore.
const DefaultSemaphore = "door"

// The flags that keep people out, and whose loss can therefore be a conflict.
const (
	ClusterFlag   = "--ticketing"
	RoomsFlag     = "--rooms"
	SemaphoreFlag = "--semaphore"
)

// Flags are those of a starting gate.
type Flags struct {
	Semaphore string
	OwnServer bool
	Calendar  string               // the file of --rooms; such a gate has no controls
	Controls  reservation.Controls // only Capacity, Rate and OpenAt
	OpenAt    string               // as given
	Shuffle   bool
	Codes     bool
	Visit     time.Duration
}

func (f *Flags) capacity() string {
	if f.Controls.Capacity == nil {
		return ""
	}
	return strconv.Itoa(*f.Controls.Capacity)
}

// Change is how the given flags differ from those of the last start.
type Change struct {
	// Lost is ClusterFlag, RoomsFlag or SemaphoreFlag if the last start used other doors because of that flag. Otherwise it is empty.
	Lost string
	// HasSameServer reports whether both starts have a server of their own, or neither has.
	HasSameServer bool
	// Earlier are the last flags if they were applied to this door, and otherwise zero.
	Earlier gatedir.Flags

	given         Flags
	last          gatedir.Flags
	hasSameDoor   bool // the last start is known, and applied its controls to this door
	hasNewOpening bool // --open-at is known to have changed
	hasNewShuffle bool // --shuffle is known to have been added to an --open-at, or removed from it
}

// Compare returns the change from last to given. The zero value of last stands for an unknown start.
func Compare(last gatedir.Flags, given Flags) Change {
	c := Change{given: given, last: last, HasSameServer: last.OwnServer == given.OwnServer}
	c.hasSameDoor = c.HasSameServer && last.Semaphore == given.Semaphore
	if c.hasSameDoor {
		c.Earlier = last
	}
	if c.hasSameDoor && given.OpenAt != "" {
		c.hasNewOpening = !sameOpening(given.OpenAt, last.OpenAt)
		c.hasNewShuffle = last.Shuffle != nil && *last.Shuffle != given.Shuffle
	}

	switch {
	case last.Semaphore == "" && last.Calendar == "":
	case given.OwnServer && !last.OwnServer:
		c.Lost = ClusterFlag
	case !c.HasSameServer, given.Calendar != "":
	case last.Calendar != "":
		c.Lost = RoomsFlag
	case !c.hasSameDoor:
		c.Lost = SemaphoreFlag
	}
	return c
}

// sameOpening reports whether two values of --open-at name the same instant or the same delay.
func sameOpening(a, b string) bool {
	origin := time.Date(9000, time.January, 1, 0, 0, 0, 0, time.UTC) // of the delays, which thus equal no valid instant
	first, firstErr := input.Opening(a, origin)
	second, secondErr := input.Opening(b, origin)
	return firstErr == nil && secondErr == nil && first.Equal(second)
}

// NeedsAdmin reports whether the start may set a control, and so must read its door through the admin API.
func (c *Change) NeedsAdmin() bool {
	return c.given.OwnServer || c.given.Controls != reservation.Controls{} || c.hasNewOpening || c.hasNewShuffle
}

// ChangedControls returns the flags that are known to have changed and may set a control, as "semaphore set" takes them.
func (c *Change) ChangedControls() (flags []string) {
	if !c.hasSameDoor {
		return nil
	}
	if rate := c.given.Controls.Rate; rate != "" && rate != c.last.Rate {
		flags = append(flags, "--rate "+input.ShellWord(rate))
	}
	if capacity := c.given.capacity(); capacity != "" && capacity != c.last.Capacity {
		flags = append(flags, "--capacity "+capacity)
	}
	if c.hasNewOpening {
		flags = append(flags, "--open-at "+input.ShellWord(c.given.OpenAt))
	}
	if c.hasNewShuffle {
		flags = append(flags, "--shuffle="+strconv.FormatBool(c.given.Shuffle))
	}
	return flags
}

// HasOpeningAhead reports whether --open-at has changed to a time after now.
func (c *Change) HasOpeningAhead(now time.Time) bool {
	return c.hasNewOpening && c.given.Controls.OpenAt.After(now)
}

// Doubt names the change by which Decide may find a conflict. It returns "" if there is none with any stored sale.
func (c *Change) Doubt(now time.Time) string {
	switch {
	case c.Lost == SemaphoreFlag:
		return c.Lost + " has changed"
	case c.Lost != "":
		return c.Lost + " is gone"
	case c.HasOpeningAhead(now):
		return "--open-at has changed"
	case c.hasNewShuffle:
		return "--shuffle has changed"
	}
	return ""
}

// Record returns the flags that the next start compares with. Store them only after the plan has been carried out, so that the
// start after a crash repeats what is missing.
func (c *Change) Record() gatedir.Flags {
	given := &c.given
	if given.Calendar != "" {
		record := gatedir.Flags{OwnServer: given.OwnServer}
		if c.HasSameServer { // the controls of an earlier start still count as applied to their door
			record = c.last
		}
		record.Calendar = given.Calendar
		return record
	}
	return gatedir.Flags{
		Semaphore:      given.Semaphore,
		OwnServer:      given.OwnServer,
		Rate:           given.Controls.Rate,
		Capacity:       given.capacity(),
		FormerCapacity: c.formerCapacity(),
		OpenAt:         given.OpenAt,
		Shuffle:        new(given.Shuffle),
		Codes:          given.Codes,
		MarksDoor:      true,
	}
}

// formerCapacity returns the last --capacity of this door, if that flag is gone.
func (c *Change) formerCapacity() string {
	if c.given.Controls.Capacity != nil {
		return ""
	}
	return cmp.Or(c.Earlier.Capacity, c.Earlier.FormerCapacity)
}
