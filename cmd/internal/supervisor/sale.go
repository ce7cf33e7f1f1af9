package supervisor

import (
	"context"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/calendar"
	"github.com/ticketing-go/ticketing/internal/pause"
)

const (
	// saleInterval separates two updates of the directory's record of its sale. A stop makes a last one.
	saleInterval = 5 * time.Second
	// salePatience is for how long a sale counts as going on after both its opening and its gate's stop.
	salePatience = 24 * time.Hour
	// saleResolution is the step in which the record's time advances, and so limits the writes of a long sale.
	saleResolution = time.Hour
)

// recordsSale reports whether a start on another port could miss this gate's sale.
func (s *Supervisor) recordsSale() bool {
	return s.cfg.Cluster == "" && s.dir != nil && s.dir.IsNamedAfterPort()
}

// followSale keeps the directory's record of its sale up to date, until ctx ends.
func (s *Supervisor) followSale(ctx context.Context) {
	for pause.For(saleInterval, ctx.Done()) {
		s.recordSale(ctx)
	}
	s.recordSale(context.WithoutCancel(ctx))
}

// recordSale keeps the former record if it cannot read the sale.
func (s *Supervisor) recordSale(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, retryInterval)
	defer cancel()
	latest, err := s.latestEvent(ctx, time.Now())
	if err != nil {
		return
	}
	s.sale.Until = time.Time{}
	if !latest.IsZero() {
		s.sale.Until = latest.Truncate(saleResolution).Add(saleResolution + salePatience)
	}
	stored, _ := s.dir.ReadSale() // a missing or damaged record is replaced
	if stored.Site == s.sale.Site && stored.Until.Equal(s.sale.Until) {
		return
	}
	if err := s.dir.WriteSale(s.sale); err != nil {
		s.cfg.Log.Warn("a start with another port in --listen may miss this sale", "error", err)
	}
}

// latestEvent returns the later of now and the sale's last opening. It returns the zero time if anyone may enter and nobody waits,
// as after a trial.
func (s *Supervisor) latestEvent(ctx context.Context, now time.Time) (latest time.Time, err error) {
	if s.cfg.Rooms {
		season, err := calendar.Read(s.cfg.Calendar, now)
		if err != nil {
			return time.Time{}, err
		}
		for _, room := range season.Remaining(now) {
			latest = later(latest, later(now, room.From))
		}
		return latest, nil
	}
	door, err := s.admin.Semaphore(ctx, s.cfg.Semaphore)
	if err != nil {
		return time.Time{}, err
	}
	isIdle := door.State == reservation.SemaphoreOpen && door.Waiting+door.Offered == 0
	if isIdle && !s.isPresale(ctx, s.cfg.Semaphore) {
		return time.Time{}, ctx.Err()
	}
	return later(now, door.OpenAt), nil
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
