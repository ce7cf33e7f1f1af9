package gate

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/calendar"
	"github.com/ticketing-go/ticketing/gate/internal/pace"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
)

// calendarWarnInterval is the least time between two warnings that a room and its semaphore
// disagree, which may be so for weeks.
const calendarWarnInterval = time.Hour

// season serves the rooms of Config.Rooms, and owns their background work.
//
// Which rooms are on depends only on the plan and on the clock, which each request reads. No timer
// can therefore leave a gap between two rooms. The background follows a moment later, to start and
// stop the rooms' work.
type season struct {
	base    *entrance    // has the flags that apply to every room, and the metrics of no room
	off     *passThrough // serves everything while no room is on
	outside outside      // serves the paths of no room while one is on

	plan    atomic.Pointer[plan]
	stale   atomic.Bool // the file is not in force
	sockets sockets

	// Only one goroutine at a time uses these.
	file    *calendar.File
	failure string                  // of the file, as last logged
	built   map[blueprint]*room     // for the plan, and for calendars that were rejected since
	running map[string]*runningRoom // by name
}

// runningRoom is a room whose background work has been started.
type runningRoom struct {
	room  *room
	stop  func()
	wasOn bool
}

func newSeason(base *entrance) (*season, error) {
	off := &passThrough{entrance: base, mode: Off}
	s := &season{base: base, off: off, outside: outside{off}, built: map[blueprint]*room{}}
	s.plan.Store(new(plan))
	_, err := base.cfg.openStaff() // even if there is no room yet
	if err != nil {
		return nil, err
	}
	s.file, err = calendar.Open(base.cfg.Rooms, base.cfg.Now(), s.adopt)
	if err != nil {
		return nil, fmt.Errorf("--rooms: %w", err)
	}
	base.metrics.registry.MustRegister(seasonCollector{s})
	return s, nil
}

func (s *season) start(ctx context.Context) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	s.follow(ctx)
	s.removeEndedPlaces()
	var running sync.WaitGroup
	running.Go(func() { pace.Every(ctx, s.base.cfg.timeouts.reload, s.refresh) }) // until ctx ends
	running.Go(func() { pace.Every(ctx, queue.WatchInterval, s.watchServer) })    // until ctx ends
	return func() {
		cancel()
		running.Wait()
		for _, r := range s.running {
			r.stop()
		}
		s.file.Close()
	}
}

// refresh catches up with the file and the clock.
func (s *season) refresh(ctx context.Context) {
	cfg := &s.base.cfg
	err := s.file.Reload(cfg.Now())
	switch {
	case err == nil:
		s.failure = ""
	case err.Error() != s.failure:
		s.failure = err.Error()
		cfg.Log.Error("the previous rooms stay in force", "error", err)
	}
	s.stale.Store(err != nil)
	s.follow(ctx)
	s.sockets.cutOvertaken(s.phase())
}

// follow runs the background work of exactly those rooms that have not ended.
func (s *season) follow(ctx context.Context) {
	now, former := s.base.cfg.Now(), s.running
	s.running = map[string]*runningRoom{}
	for row, current := range s.plan.Load().remaining(now) {
		r := former[row.Name]
		delete(former, row.Name)
		if r == nil {
			r = &runningRoom{stop: func() {}}
		}
		if r.room != current {
			r.stop() // first, because both have the same files
			r.room, r.stop = current, current.start(ctx)
		}
		r.announce(row.IsOn(now))
		warnOfSemaphore(current, row.Period, now)
		s.running[row.Name] = r
	}
	for _, ended := range former {
		ended.announce(false)
		ended.stop()
	}
	if len(former) > 0 {
		s.removeEndedPlaces()
	}
}

// announce logs a room that has gone on or off.
func (r *runningRoom) announce(on bool) {
	log := r.room.cfg.Log
	door, _ := r.room.queue.Reading()
	switch {
	case on == r.wasOn:
	case on:
		log.Info("the room is on")
	case door != nil && door.Waiting > door.Away:
		log.Warn("the room is off, and those who waited go on to the shop", "waiting", door.Waiting)
	default:
		log.Info("the room is off")
	}
	r.wasOn = on
}

func warnOfSemaphore(r *room, period calendar.Period, now time.Time) {
	door, missing := doorOf(r)
	switch obstacle := period.Obstacle(door, now); {
	case missing:
		r.faults.WarnEvery(calendarWarnInterval, "the room has no semaphore, and so admits nobody; ticketing gate rooms prints the cure")
	case obstacle == calendar.StaysShut:
		r.faults.WarnEvery(calendarWarnInterval, "the door is paused or closed, and will not open; ticketing gate rooms prints the cure")
	case obstacle != calendar.NoObstacle:
		r.faults.WarnEvery(calendarWarnInterval, "the sale opens while its room is off; ticketing gate rooms prints the cure", "open_at", door.OpenAt)
	}
}

// doorOf describes a room's semaphore as last read. The door is zero if there is none.
func doorOf(r *room) (door calendar.Door, missing bool) {
	s, missing := r.queue.Reading()
	if s == nil || missing {
		return calendar.Door{}, missing
	}
	isShut := s.State == reservation.SemaphorePaused || s.State == reservation.SemaphoreClosed
	return calendar.Door{OpenAt: s.OpenAt, IsShut: isShut}, false
}

// watchServer sets the server_up of no room. Even the news that a semaphore is unknown, or
// beyond the token's prefixes, shows that the server responds, so any name will do.
func (s *season) watchServer(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.base.cfg.timeouts.call)
	defer cancel()
	_, err := s.base.client.Semaphore(ctx, "door")
	responds := err == nil || errors.Is(err, reservation.ErrUnknownSemaphore) || errors.Is(err, reservation.ErrForbidden)
	s.base.metrics.queue.ServerUp.Set(truth(responds))
}
