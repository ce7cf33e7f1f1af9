package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/input"
)

// defaultGateCapacity is the most that a semaphore allows. The rate is the main control.
const defaultGateCapacity = 50_000

// controlFlags returns the controls as they were given.
func (f *gateFlags) controlFlags() controlFlags {
	given := controlFlags{Semaphore: f.config.Semaphore, OwnServer: f.cluster == "", Rate: f.controls.Rate, OpenAt: f.openAt}
	if f.controls.Capacity != nil {
		given.Capacity = strconv.Itoa(*f.controls.Capacity)
	}
	return given
}

// setOpenAt resolves a delay once, so that retries do not move the opening.
func (f *gateFlags) setOpenAt(text string) (err error) {
	f.openAt = text
	f.controls.OpenAt, err = input.Opening(text, time.Now())
	return err
}

func (s *gateServer) changesControls() bool {
	return s.own != nil || s.flags.controls != reservation.Controls{}
}

// setControls creates the semaphore, or applies the flags that have changed since the last start. It then remembers the flags.
func (s *gateServer) setControls(ctx context.Context) error {
	if s.changesControls() {
		sale, err := s.readSale(ctx)
		switch {
		case errors.Is(err, reservation.ErrUnknownSemaphore):
			err = s.createSemaphore(ctx)
		case err == nil:
			err = s.updateSemaphore(ctx, &sale)
		}
		if err != nil {
			return err
		}
	}
	s.state.Flags = s.flags.controlFlags()
	if err := s.state.write(s.flags.dataDir); err != nil {
		s.world.warnf("--data-dir: the next start may undo changes to the rate and the capacity: %v", err)
	}
	return nil
}

// readSale returns ErrUnknownSemaphore only if the leader agrees. A member that is still replaying its log knows no semaphore, and
// creating one would replace the controls of a running sale.
func (s *gateServer) readSale(ctx context.Context) (reservation.Sale, error) {
	name := s.flags.config.Semaphore
	sale, err := s.admin.Semaphore(ctx, name)
	if !errors.Is(err, reservation.ErrUnknownSemaphore) || s.own != nil || s.leaderLacksSemaphore(ctx) {
		return sale, err
	}
	for errors.Is(err, reservation.ErrUnknownSemaphore) {
		if !pause(ctx, retryInterval) {
			return sale, fmt.Errorf("%w: the member at --admin does not know the semaphore %q yet", reservation.ErrIndeterminate, name)
		}
		sale, err = s.admin.Semaphore(ctx, name)
	}
	return sale, err
}

// leaderLacksSemaphore asks by joining, because members answer reads from their own state.
func (s *gateServer) leaderLacksSemaphore(ctx context.Context) bool {
	cfg := &s.flags.config
	probe, err := s.client.Create(ctx, reservation.NewID(), reservation.Request{Semaphore: cfg.Semaphore, Lease: cfg.Visit})
	if err == nil {
		_ = probe.End(ctx) // otherwise it expires
	}
	return errors.Is(err, reservation.ErrUnknownSemaphore)
}

func (s *gateServer) createSemaphore(ctx context.Context) error {
	controls := s.flags.controls
	controls.Capacity = cmp.Or(controls.Capacity, new(defaultGateCapacity))
	if err := s.schedule(ctx, controls); err != nil {
		return err
	}
	if controls.Rate == "" {
		s.world.warnf("without --rate, buyers are let in as fast as they arrive")
	}
	switch at := controls.OpenAt; {
	case at.After(time.Now()):
		s.log.Info("the sale is scheduled", "open_at", at.Format(time.RFC3339), "shuffle", s.flags.shuffle)
	case !at.IsZero():
		s.world.warnf("--open-at %s has passed, so the sale is open", at.Format(time.RFC3339))
	}
	return nil
}

// schedule sets controls together with --shuffle, unless the opening has passed. The leader's clock decides that.
func (s *gateServer) schedule(ctx context.Context, controls reservation.Controls) error {
	name := s.flags.config.Semaphore
	if s.flags.shuffle {
		shuffled := controls
		shuffled.Shuffle = new(true)
		if err := s.admin.SetSemaphore(ctx, name, shuffled); !errors.Is(err, reservation.ErrInvalid) {
			return err
		}
	}
	return s.admin.SetSemaphore(ctx, name, controls)
}

// updateSemaphore leaves a control alone if its flag is the same as at the last start, because an operator may have changed it since.
func (s *gateServer) updateSemaphore(ctx context.Context, before *reservation.Sale) error {
	given, earlier := s.flags.controlFlags(), s.state.Flags
	if earlier.Semaphore != given.Semaphore || earlier.OwnServer != given.OwnServer {
		earlier = controlFlags{}
	}
	var changes reservation.Controls
	if given.Rate != earlier.Rate {
		changes.Rate = given.Rate
	}
	if given.Capacity != earlier.Capacity {
		changes.Capacity = s.flags.controls.Capacity
	}
	if changes != (reservation.Controls{}) {
		if err := s.admin.SetSemaphore(ctx, given.Semaphore, changes); err != nil {
			return err
		}
	}

	if given.Rate != "" && !sameRate(given.Rate, before.Rate) {
		s.reportControl("rate", given.Rate, cmp.Or(before.Rate, "unlimited"), changes.Rate != "")
	}
	if capacity := strconv.Itoa(before.Capacity); given.Capacity != "" && given.Capacity != capacity {
		s.reportControl("capacity", given.Capacity, capacity, changes.Capacity != nil)
	}
	at := s.flags.controls.OpenAt
	if given.OpenAt != earlier.OpenAt && at.After(time.Now()) && !at.Equal(before.OpenAt) {
		s.world.warnf("--open-at and --shuffle are ignored, because the semaphore %q exists (%s); use ticketing semaphore set",
			given.Semaphore, before.State)
	}
	return nil
}

// reportControl tells of a flag that differs from what the semaphore had.
func (s *gateServer) reportControl(name, given, found string, applied bool) {
	if applied {
		s.world.warnf("--%s %s replaced the semaphore's %[1]s of %[3]s", name, given, found)
		return
	}
	s.world.warnf("the %s stays at %s, where an operator set it, because --%[1]s %[3]s has not changed since the last start", name, found, given)
}

// recreatePaused replaces a semaphore that a crashed server has lost. It may have been paused, closed or scheduled, so it admits
// nobody at any step. It does nothing if the semaphore exists.
func (s *gateServer) recreatePaused(ctx context.Context) error {
	name, controls := s.flags.config.Semaphore, s.flags.controls
	if _, err := s.admin.Semaphore(ctx, name); !errors.Is(err, reservation.ErrUnknownSemaphore) {
		return err
	}
	capacity := cmp.Or(controls.Capacity, new(defaultGateCapacity))
	controls.Capacity = new(0)
	if err := s.schedule(ctx, controls); err != nil {
		return err
	}
	if err := s.admin.PauseSemaphore(ctx, name); err != nil {
		return err
	}
	s.log.Error("the server has lost the semaphore, so the sale is paused; check its controls, and resume it", "semaphore", name)
	return s.admin.SetSemaphore(ctx, name, reservation.Controls{Capacity: capacity})
}

var ratePattern = regexp.MustCompile(`^(.+?)(?:/| per ) *([A-Za-z]+)$`)

// grantsPerMinute returns 0 if the rate is unlimited.
func grantsPerMinute(rate string) float64 {
	parts := ratePattern.FindStringSubmatch(input.Value(rate))
	if parts == nil {
		return 0
	}
	grants, _ := input.Count(parts[1])
	per, ok := input.Duration("1"+parts[2], 0)
	if !ok {
		return 0
	}
	return float64(grants) * time.Minute.Seconds() / per.Seconds()
}

func sameRate(a, b string) bool { return grantsPerMinute(a) == grantsPerMinute(b) }

// checkCapacity warns if the capacity, rather than --rate, will limit admission.
func (s *gateServer) checkCapacity(capacity int) {
	rate, visit := s.flags.controls.Rate, s.flags.config.Visit
	if visits := int(grantsPerMinute(rate) * visit.Minutes()); visits > capacity {
		s.world.warnf("--rate %s for a --visit of %v makes up to %d visits at a time, but the capacity is %d, and will slow admission",
			rate, visit, visits, capacity)
	}
}

// controlsError explains why setControls failed.
func controlsError(err error) error {
	if e, ok := errors.AsType[*reservation.Error](err); ok && errors.Is(err, reservation.ErrInvalid) {
		return usage("%s", e.Detail)
	}
	return fmt.Errorf("--rate, --capacity and --open-at need --admin and TICKETING_ADMIN_TOKEN: %w", err)
}
