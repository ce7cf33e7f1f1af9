package supervisor

import (
	"context"
	"errors"

	"github.com/ticketing-go/ticketing/client/reservation"
)

// recreatePaused replaces a semaphore that a crashed server has lost. It may have been paused, closed or scheduled, so it admits
// nobody at any step. It does nothing if the semaphore exists.
func (s *Supervisor) recreatePaused(ctx context.Context) error {
	if s.cfg.Rooms { // a room without its semaphore admits nobody
		return nil
	}
	if _, err := s.admin.Semaphore(ctx, s.cfg.Semaphore); !errors.Is(err, reservation.ErrUnknownSemaphore) {
		return err
	}
	return s.replaceSemaphore(ctx)
}

// replaceLostQueue keeps the door shut if a server has started without its state, because the buyers
// who were admitted no longer count toward the capacity. It also finishes an interrupted attempt.
func (s *Supervisor) replaceLostQueue(ctx context.Context) error {
	if s.dir == nil || !s.dir.HasNotedLostQueue() {
		return nil
	}
	hasDoor, err := s.hasDoor(ctx)
	if err != nil {
		return s.controlsError(err)
	}
	if hasDoor {
		return s.dir.ForgetLostQueue()
	}
	s.cfg.Warnf("--data-dir: the state in %q is gone, so the queue and the controls are lost, and nobody is admitted; "+
		"if you have a backup, stop the gate and follow docs/RECOVERY.md", s.dir.Server)
	if !s.cfg.Rooms {
		if err := s.replaceSemaphore(ctx); err != nil {
			return s.controlsError(err)
		}
	}
	return s.dir.ForgetLostQueue()
}

// hasDoor reports whether createPaused has finished, or an operator has put the lost state back.
func (s *Supervisor) hasDoor(ctx context.Context) (bool, error) {
	if s.cfg.Rooms { // only an operator creates their semaphores
		return s.hasAnySemaphore(ctx)
	}
	sale, err := s.admin.Semaphore(ctx, s.cfg.Semaphore)
	if errors.Is(err, reservation.ErrUnknownSemaphore) {
		return false, nil
	}
	return sale.Capacity > 0, err
}

func (s *Supervisor) replaceSemaphore(ctx context.Context) error {
	if err := s.createPaused(ctx); err != nil {
		return err
	}
	s.cfg.Log.Error("the server has lost the semaphore, so the sale is paused; check its controls, and resume it", "semaphore", s.cfg.Semaphore)
	return nil
}

// createPaused sets the capacity last, so that nobody is admitted before the pause.
func (s *Supervisor) createPaused(ctx context.Context) error {
	name, controls := s.cfg.Semaphore, s.change.InitialControls()
	capacity := controls.Capacity
	controls.Capacity = new(0)
	if err := s.schedule(ctx, controls); err != nil {
		return err
	}
	if err := s.admin.PauseSemaphore(ctx, name); err != nil {
		return err
	}
	return s.admin.SetSemaphore(ctx, name, reservation.Controls{Capacity: capacity})
}
