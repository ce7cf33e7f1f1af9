package supervisor

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// schedule sets controls, but leaves out the draw if the opening has passed. The leader's clock decides that.
func (s *Supervisor) schedule(ctx context.Context, controls reservation.Controls) error {
	err := s.admin.SetSemaphore(ctx, s.cfg.Semaphore, controls)
	if controls.Shuffle == nil || !errors.Is(err, reservation.ErrInvalid) {
		return err
	}
	controls.Shuffle = nil
	return s.admin.SetSemaphore(ctx, s.cfg.Semaphore, controls)
}

// reportOpening tells of an --open-at that has been applied.
func (s *Supervisor) reportOpening(isDraw bool) {
	at := s.cfg.Controls.OpenAt
	switch {
	case at.After(time.Now()):
		s.cfg.Log.Info("the sale is scheduled", "open_at", at.Format(time.RFC3339), "shuffle", isDraw)
	case !at.IsZero():
		s.cfg.Warnf("--open-at %s has passed, so the sale is open", at.Format(time.RFC3339))
	}
}

func hasOpened(door *reservation.Sale) bool {
	if isShut(door) {
		return !door.OpenAt.After(time.Now())
	}
	return door.State == reservation.SemaphoreOpen
}

func isShut(door *reservation.Sale) bool {
	return door.State == reservation.SemaphorePaused || door.State == reservation.SemaphoreClosed
}

// planOpening returns what --open-at and --shuffle mean for an existing door.
func (s *Supervisor) planOpening(door *reservation.Sale) plan {
	at := s.cfg.Controls.OpenAt
	isAhead := at.After(time.Now()) && !at.Equal(door.OpenAt)
	isNextSale := isAhead && s.openingChanged()
	isUnused := door.State == reservation.SemaphoreOpen && door.Waiting+door.Inside == 0
	switch {
	case s.cfg.OpenAt == "":
		return plan{}
	case !hasOpened(door), isNextSale && isUnused:
		return s.planCountdown(door)
	case isNextSale, isAhead && s.switchesOwnDoor():
		return plan{conflict: s.openingConflict(at, "this sale has already opened")}
	case s.shuffleChanged():
		return plan{ignored: "the change of --shuffle is ignored, because the sale has already opened"}
	case !at.IsZero() && at.Equal(door.OpenAt):
		return plan{}
	case s.openingChanged(), at.After(time.Now()):
		return plan{ignored: fmt.Sprintf("--open-at and --shuffle are ignored, because the sale has already opened (it is %s)%s",
			door.State, s.whyOpeningIsKept())}
	}
	return plan{}
}

// planCountdown is for a door that can take another opening.
func (s *Supervisor) planCountdown(door *reservation.Sale) plan {
	var p plan
	at := s.cfg.Controls.OpenAt
	switch {
	case s.openingChanged():
		p.schedule = reservation.Controls{OpenAt: at, OpenNow: at.IsZero()}
	case !at.Equal(door.OpenAt):
		at = door.OpenAt
		p.ignored = fmt.Sprintf("the opening stays at %s%s", at.Format(time.RFC3339), s.whyOpeningIsKept())
	}
	if !at.After(time.Now()) {
		return p
	}

	// A draw that an operator has added outlasts a new opening without the flag.
	asksForOrder := s.shuffleChanged() || (s.cfg.Shuffle && s.openingChanged())
	switch {
	case s.cfg.Shuffle == door.Shuffle:
	case asksForOrder && door.Waiting > 0:
		p.conflict = s.openingConflict(at, "the draw cannot be switched while buyers wait")
		return p
	case asksForOrder:
		p.schedule.Shuffle = new(s.cfg.Shuffle)
	case s.cfg.Shuffle && p.ignored == "":
		p.ignored = "--shuffle is ignored, because it is not known to have changed since the last start"
	}
	if isShut(door) && s.openingChanged() {
		p.conflict = s.openingConflict(at, fmt.Sprintf("a %s door does not open by itself", door.State))
	}
	return p
}

// whyOpeningIsKept returns a clause to append, if --open-at does not count as changed.
func (s *Supervisor) whyOpeningIsKept() string {
	_, known := s.earlierFlags()
	switch {
	case !known:
		return "; no data directory has the flags of the last start, so set the opening with ticketing semaphore set"
	case !s.openingChanged():
		return fmt.Sprintf("; --open-at %s has not changed since the last start", s.cfg.OpenAt)
	}
	return ""
}

func (s *Supervisor) openingConflict(at time.Time, obstacle string) conflict {
	flags := "--open-at " + at.Format(time.RFC3339)
	if s.cfg.Shuffle {
		flags += " --shuffle"
	}
	return conflict{cause: fmt.Sprintf("a gate was started with %s, but %s", flags, obstacle), opening: at}
}

// reportSchedule tells of a change of the opening or the draw that has been applied to door.
func (s *Supervisor) reportSchedule(door *reservation.Sale, change reservation.Controls) {
	isDraw := door.Shuffle
	if change.Shuffle != nil {
		isDraw = *change.Shuffle
		s.cfg.Warnf("--shuffle=%t replaced the semaphore's order of admission", isDraw)
	}
	switch {
	case !s.openingChanged():
		return
	case hasOpened(door):
		s.cfg.Warnf("--open-at %s has shut the door until then; it was open, and nobody was waiting or inside", s.cfg.OpenAt)
	case !change.OpenAt.Equal(door.OpenAt): // another gate or an operator may have set it already
		s.cfg.Warnf("--open-at %s replaced the semaphore's opening at %s", s.cfg.OpenAt, door.OpenAt.Format(time.RFC3339))
	}
	if door.Message != "" {
		s.cfg.Warnf("buyers still see the message %q; to remove it, run: %s", door.Message, s.command("set", "--message", "''"))
	}
	s.reportOpening(isDraw)
}
