package supervisor

import (
	"context"
	"errors"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// schedule sets controls together with --shuffle, unless the opening has passed. The leader's clock decides that.
func (s *Supervisor) schedule(ctx context.Context, controls reservation.Controls) error {
	name := s.cfg.Semaphore
	if s.cfg.Shuffle {
		shuffled := controls
		shuffled.Shuffle = new(true)
		if err := s.admin.SetSemaphore(ctx, name, shuffled); !errors.Is(err, reservation.ErrInvalid) {
			return err
		}
	}
	return s.admin.SetSemaphore(ctx, name, controls)
}

// reportOpening tells of an --open-at that has been applied.
func (s *Supervisor) reportOpening() {
	at := s.cfg.Controls.OpenAt
	switch {
	case at.After(time.Now()):
		s.cfg.Log.Info("the sale is scheduled", "open_at", at.Format(time.RFC3339), "shuffle", s.cfg.Shuffle)
	case !at.IsZero():
		s.cfg.Warnf("--open-at %s has passed, so the sale is open", at.Format(time.RFC3339))
	}
}

// openingChanged reports whether --open-at is known to differ from that of the last start. Without that knowledge, applying it could
// undo an operator's postponement, and would move a delay such as +10m at every restart.
func (s *Supervisor) openingChanged() bool {
	earlier, known := s.earlierFlags()
	return known && s.cfg.OpenAt != "" && s.cfg.OpenAt != earlier.OpenAt
}

// updateOpening applies a changed --open-at to a sale that has not opened. Otherwise it warns if the flags are not in force.
func (s *Supervisor) updateOpening(ctx context.Context, before *reservation.Sale) error {
	at, now := s.cfg.Controls.OpenAt, time.Now()
	opened := before.State == reservation.SemaphoreOpen || (before.State != reservation.SemaphoreNotOpen && !before.OpenAt.After(now))
	_, known := s.earlierFlags()
	switch {
	case s.cfg.OpenAt == "":
	case s.openingChanged() && !opened:
		return s.moveOpening(ctx, before)
	case !at.IsZero() && at.Equal(before.OpenAt):
		if s.cfg.Shuffle && !before.Shuffle && !opened {
			s.cfg.Warnf("--shuffle is ignored, because --open-at has not changed; use ticketing semaphore set or reset")
		}
	case opened && (s.openingChanged() || at.After(now)):
		s.cfg.Warnf("--open-at and --shuffle are ignored, because the sale has already opened (it is %s); "+
			"to clear it and schedule it again, use ticketing semaphore reset", before.State)
	case opened:
	case known:
		s.cfg.Warnf("the opening stays at %s, because --open-at %s has not changed since the last start",
			before.OpenAt.Format(time.RFC3339), s.cfg.OpenAt)
	default:
		s.cfg.Warnf("--open-at is ignored and the opening stays at %s, because no data directory has the flags of the last start; "+
			"use ticketing semaphore set", before.OpenAt.Format(time.RFC3339))
	}
	return nil
}

func (s *Supervisor) moveOpening(ctx context.Context, before *reservation.Sale) error {
	at := s.cfg.Controls.OpenAt
	change := reservation.Controls{OpenAt: at, OpenNow: at.IsZero()}
	err := s.schedule(ctx, change)
	if errors.Is(err, reservation.ErrRejected) && s.cfg.Shuffle && !before.Shuffle {
		s.cfg.Warnf("--shuffle is ignored, because buyers are already waiting; to remove them, use ticketing semaphore reset")
		err = s.admin.SetSemaphore(ctx, s.cfg.Semaphore, change)
	}
	if errors.Is(err, reservation.ErrRejected) {
		s.cfg.Warnf("--open-at is ignored, and the opening stays at %s: %v", before.OpenAt.Format(time.RFC3339), err)
		return nil
	}
	if err != nil {
		return err
	}
	s.cfg.Warnf("--open-at %s replaced the semaphore's opening at %s", s.cfg.OpenAt, before.OpenAt.Format(time.RFC3339))
	s.reportOpening()
	return nil
}
