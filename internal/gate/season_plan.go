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

	"github.com/ticketing-go/ticketing/internal/calendar"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/router"
)

// plan is a calendar with a gate for each room. A room stays in it after its end, because a clock
// that was wrong may be set back.
type plan struct {
	rooms    []calendar.Room
	gates    []*Gate // in the order of rooms
	checksum uint32

	latest atomic.Pointer[phase] // saves building a router for each request
}

// phase is a time during which the same rooms are on.
type phase struct {
	period calendar.Period
	gates  []*Gate        // of those rooms
	router *router.Router // returns indexes into gates
}

func (s *season) phase() *phase { return s.plan.Load().phaseAt(s.base.cfg.Now()) }

func (p *plan) phaseAt(now time.Time) *phase {
	if latest := p.latest.Load(); latest != nil && latest.period.IsOn(now) {
		return latest
	}
	next := &phase{period: calendar.Phase(p.rooms, now)}
	var paths [][]string
	for i, room := range p.rooms {
		if room.IsOn(now) {
			next.gates = append(next.gates, p.gates[i])
			paths = append(paths, room.Paths)
		}
	}
	next.router = router.New(paths...)
	p.latest.Store(next)
	return next
}

// remaining yields the rooms that have not ended, each with its gate.
func (p *plan) remaining(now time.Time) iter.Seq2[calendar.Room, *Gate] {
	return func(yield func(calendar.Room, *Gate) bool) {
		for i, room := range p.rooms {
			if !room.HasEnded(now) && !yield(room, p.gates[i]) {
				return
			}
		}
	}
}

// blueprint is what a room's gate is built from. The room's times can change without a new gate.
type blueprint struct{ name, paths, title, codes string }

func blueprintOf(room *calendar.Room) blueprint {
	return blueprint{room.Name, strings.Join(room.Paths, " "), room.Title, room.Codes}
}

// adopt replaces all rooms or none.
func (s *season) adopt(c *calendar.Calendar) error {
	cfg := &s.base.cfg
	next := &plan{rooms: c.Remaining(cfg.Now()), checksum: c.Checksum}
	built := map[blueprint]*Gate{}
	for i, room := range next.rooms {
		var g *Gate
		err := checkAgainstFlags(cfg, &room, next.rooms[:i])
		if err == nil {
			g, err = s.gateFor(&room)
		}
		if err != nil {
			return &input.Error{Path: cfg.Rooms, Line: room.Line, Cause: err.Error()}
		}
		next.gates = append(next.gates, g)
		built[blueprintOf(&room)] = g
	}
	s.built = built
	s.plan.Store(next)
	cfg.Log.Info("rooms loaded", "file", cfg.Rooms, "rooms", len(next.rooms))
	return nil
}

// checkAgainstFlags rejects a room that this gate's shop or pages could not keep apart from others.
func checkAgainstFlags(cfg *Config, room *calendar.Room, earlier []calendar.Room) error {
	if cfg.Preset == "woocommerce" && !slices.Contains(room.Paths, "/") {
		return errors.New("WooCommerce sells every product on every path, so the room's path must be /")
	}
	i := slices.IndexFunc(earlier, func(other calendar.Room) bool { return room.Coincides(other.Period) })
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

// gateFor builds a room's gate only once, because a rejected calendar is tried again at each reload,
// and a list of codes may be long.
func (s *season) gateFor(room *calendar.Room) (*Gate, error) {
	if g := s.built[blueprintOf(room)]; g != nil {
		return g, nil
	}
	g, err := newGate(roomConfig(s.base.cfg, room), s.base.common, newLabeledMetrics(prometheus.Labels{roomLabel: room.Name}))
	if err != nil {
		return nil, err
	}
	// Under the shared name, two tabs that open two rooms at once would overwrite each other's cookie.
	own := g.cookies.names[1]
	g.cookies.names = [...]string{own, own, own}

	g.room.codes, err = openCodeFile(&g.cfg, "codes", g.cfg.Codes, false)
	if err != nil {
		return nil, err
	}
	if former := findGate(s.plan.Load().gates, room.Name); former != nil {
		g.room.visits, g.room.places, g.room.staff = former.room.visits, former.room.places, former.room.staff
	} else {
		g.room.staff, err = openCodeFile(&g.cfg, "--staff", g.cfg.Staff, true)
	}
	if err != nil {
		return nil, err
	}
	g.metrics.observeCodes(g.room.codes, g.room.staff)
	s.built[blueprintOf(room)] = g
	return g, nil
}

// roomConfig returns the flags of a gate that has only this room.
func roomConfig(cfg Config, room *calendar.Room) Config {
	cfg.Semaphore = room.Name
	cfg.area = newArea(room.Name, room.Paths)
	cfg.Title = cmp.Or(room.Title, cfg.Title)
	cfg.Codes = room.Codes
	cfg.PlacesFile = roomPlacesFile(cfg.PlacesFile, room.Name)
	cfg.Log = cfg.Log.With(roomLabel, room.Name)
	cfg.faults = &throttledLog{log: cfg.Log, now: cfg.Now}
	return cfg
}

// findGate returns the gate of the named room, or nil.
func findGate(gates []*Gate, name string) *Gate {
	for _, g := range gates {
		if g.cfg.Semaphore == name {
			return g
		}
	}
	return nil
}
