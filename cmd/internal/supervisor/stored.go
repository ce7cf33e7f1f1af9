package supervisor

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/cmd/internal/startrule"
	"github.com/ticketing-go/ticketing/gate/calendar"
	"github.com/ticketing-go/ticketing/internal/pause"
	"github.com/ticketing-go/ticketing/internal/presale"
)

// lookUp returns nil if the semaphore does not exist. Unless the flags need admin access, it reads only what buyers may know.
func (s *Supervisor) lookUp(ctx context.Context, name string) (*reservation.Sale, error) {
	var door reservation.Sale
	var err error
	if s.change.NeedsAdmin() {
		door, err = s.admin.Semaphore(ctx, name)
	} else {
		door.Semaphore, err = s.Client.Semaphore(ctx, name)
	}
	switch {
	case errors.Is(err, reservation.ErrUnknownSemaphore):
		return nil, nil
	case err != nil:
		return nil, err
	}
	return &door, nil
}

// readDoor returns nil only if the leader agrees. A member that is still replaying its log knows no semaphore, and creating one
// would replace the controls of a running sale.
func (s *Supervisor) readDoor(ctx context.Context) (*reservation.Sale, error) {
	name := s.cfg.Semaphore
	door, err := s.lookUp(ctx, name)
	if door != nil || err != nil || s.own != nil || s.leaderLacksSemaphore(ctx) {
		return door, err
	}
	for door == nil && err == nil {
		if !pause.For(retryInterval, ctx.Done()) {
			return nil, fmt.Errorf("%w: the member at --admin does not know the semaphore %q yet", reservation.ErrIndeterminate, name)
		}
		door, err = s.lookUp(ctx, name)
	}
	return door, err
}

// leaderLacksSemaphore asks by joining, because members answer reads from their own state.
func (s *Supervisor) leaderLacksSemaphore(ctx context.Context) bool {
	cfg := &s.cfg
	probe, err := s.Client.Create(ctx, reservation.NewID(), reservation.Request{Semaphore: cfg.Semaphore, Lease: cfg.Visit})
	if err == nil {
		_ = probe.End(ctx) // otherwise it expires
	}
	return errors.Is(err, reservation.ErrUnknownSemaphore)
}

// readStored adds to door its mark, and what a lost flag has left behind. It changes nothing.
func (s *Supervisor) readStored(ctx context.Context, door *reservation.Sale, now time.Time) (startrule.Stored, error) {
	stored, last := startrule.Stored{Door: door}, s.state.Flags
	audience, _ := s.readAudience(ctx, s.cfg.Semaphore) // only advice depends on it
	stored.IsPublic = audience == presale.Public
	switch s.change.Lost {
	case startrule.RoomsFlag:
		path := last.Calendar
		if !filepath.IsAbs(path) {
			path = s.File(path)
		}
		rooms, err := roomNames(path, now)
		stored.Rooms = rooms
		stored.RoomsAreUnknown = err != nil
	case startrule.SemaphoreFlag:
		former, err := s.lookUp(ctx, last.Semaphore)
		if errors.Is(err, reservation.ErrIndeterminate) {
			return stored, err
		}
		if former != nil {
			stored.FormerState = former.State
			stored.FormerIsPresale = s.isPresale(ctx, last.Semaphore)
		}
	}
	return stored, nil
}

// roomNames returns the rooms of a calendar that have not ended.
func roomNames(path string, now time.Time) ([]string, error) {
	season, err := calendar.Read(path, now)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, room := range season.Remaining(now) {
		names = append(names, room.Name)
	}
	return names, nil
}
