package gate

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ticketing-go/ticketing/gate/calendar"
	"github.com/ticketing-go/ticketing/gate/internal/paths"
	"github.com/ticketing-go/ticketing/gate/internal/queue"
	"github.com/ticketing-go/ticketing/gate/internal/router"
	"github.com/ticketing-go/ticketing/internal/input"
)

// plan is a calendar with a room for each row. A room stays in it after its end, because a clock
// that was wrong may be set back.
type plan struct {
	rows     []calendar.Room
	rooms    []*room // in the order of rows
	checksum uint32

	latest atomic.Pointer[phase] // saves building a router for each request
}

// phase is a time during which the same rooms are on.
type phase struct {
	period calendar.Period
	rooms  []*room        // that are on
	router *router.Router // returns indexes into rooms
}

func (s *season) phase() *phase { return s.plan.Load().phaseAt(s.base.cfg.Now()) }

func (p *plan) phaseAt(now time.Time) *phase {
	if latest := p.latest.Load(); latest != nil && latest.period.IsOn(now) {
		return latest
	}
	next := &phase{period: calendar.Phase(p.rows, now)}
	var areas [][]string
	for i, row := range p.rows {
		if row.IsOn(now) {
			next.rooms = append(next.rooms, p.rooms[i])
			areas = append(areas, row.Paths)
		}
	}
	next.router = router.New(areas...)
	p.latest.Store(next)
	return next
}

// remaining yields the rooms that have not ended, each with its row.
func (p *plan) remaining(now time.Time) iter.Seq2[calendar.Room, *room] {
	return func(yield func(calendar.Room, *room) bool) {
		for i, row := range p.rows {
			if !row.HasEnded(now) && !yield(row, p.rooms[i]) {
				return
			}
		}
	}
}

// blueprint is what a room is built from. Its times can change without a rebuild.
type blueprint struct{ name, paths, title, codes string }

func blueprintOf(row *calendar.Room) blueprint {
	return blueprint{row.Name, strings.Join(row.Paths, " "), row.Title, row.Codes}
}

// adopt replaces all rooms or none.
func (s *season) adopt(c *calendar.Calendar) error {
	cfg := &s.base.cfg
	next := &plan{rows: c.Remaining(cfg.Now()), checksum: c.Checksum}
	built := map[blueprint]*room{}
	for i, row := range next.rows {
		var r *room
		err := checkAgainstFlags(cfg, &row, next.rows[:i])
		if err == nil {
			r, err = s.roomFor(&row)
		}
		if err != nil {
			return &input.Error{Path: cfg.Rooms, Line: row.Line, Cause: err.Error()}
		}
		next.rooms = append(next.rooms, r)
		built[blueprintOf(&row)] = r
	}
	s.built = built
	s.plan.Store(next)
	cfg.Log.Info("rooms loaded", "file", cfg.Rooms, "rooms", len(next.rows))
	return nil
}

// checkAgainstFlags rejects a room that this gate's shop or pages could not keep apart from others.
func checkAgainstFlags(cfg *Config, row *calendar.Room, earlier []calendar.Room) error {
	if cfg.Preset == "woocommerce" && !slices.Contains(row.Paths, "/") {
		return errors.New("WooCommerce sells every product on every path, so the room's path must be /")
	}
	i := slices.IndexFunc(earlier, func(other calendar.Room) bool { return row.Coincides(other.Period) })
	switch {
	case i < 0:
	case len(cfg.Storefronts) > 0:
		return fmt.Errorf("with --storefront, only one room can be on at a time; change from or until, here or in line %d", earlier[i].Line)
	case strings.Contains(cfg.Template, pollRoute) && !strings.Contains(cfg.Template, roomHeader):
		return fmt.Errorf("the room of line %d is on at the same time, so the polls of --template must send .Room in the header %s",
			earlier[i].Line, roomHeader)
	}
	return nil
}

// roomFor builds a room only once, because a rejected calendar is tried again at each reload, and a
// list of codes may be long.
func (s *season) roomFor(row *calendar.Room) (*room, error) {
	if r := s.built[blueprintOf(row)]; r != nil {
		return r, nil
	}
	m := newLabeledMetrics(prometheus.Labels{roomLabel: row.Name})
	e, err := newEntrance(roomConfig(s.base.cfg, row), s.base.common, m, paths.NewArea(row.Name, row.Paths))
	if err != nil {
		return nil, err
	}
	presale, err := e.cfg.openCodes("codes")
	if err != nil {
		return nil, err
	}
	memory, err := s.memoryFor(e)
	if err != nil {
		return nil, err
	}
	r := newRoom(e, presale, memory)
	if former := findRoom(s.plan.Load().rooms, row.Name); former != nil {
		r.names.Inherit(former.names)
	}
	s.built[blueprintOf(row)] = r
	return r, nil
}

// memoryFor returns what a reload keeps: the memory of the room of that name, or else an empty one.
func (s *season) memoryFor(e *entrance) (*queue.Memory, error) {
	if former := findRoom(s.plan.Load().rooms, e.roomName()); former != nil {
		return former.queue.Memory, nil
	}
	staff, err := e.cfg.openStaff()
	if err != nil {
		return nil, err
	}
	return queue.NewMemory(e.server, e.queueOptions(), staff), nil
}

// roomConfig returns the flags of a gate that has only this room.
func roomConfig(cfg Config, row *calendar.Room) Config {
	cfg.Semaphore = row.Name
	cfg.Title = cmp.Or(row.Title, cfg.Title)
	cfg.Codes = row.Codes
	cfg.PlacesFile = roomPlacesFile(cfg.PlacesFile, row.Name)
	cfg.Log = cfg.Log.With(roomLabel, row.Name)
	return cfg
}

// findRoom returns the named room, or nil.
func findRoom(rooms []*room, name string) *room {
	for _, r := range rooms {
		if r.roomName() == name {
			return r
		}
	}
	return nil
}
