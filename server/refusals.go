package server

import (
	"context"
	"log/slog"
	"net/netip"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/eventloop"
	"github.com/ticketing-go/ticketing/internal/httpapi"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// What is refused is logged twice: each case at level debug where it happens, and counted by reason at level warn, here. A
// reason that goes on is told of ever more seldom.
const (
	refusalsPeriod  = time.Second // one line for each reason at most
	refusalsLongest = time.Minute // between two lines of a reason that goes on
)

// limitSettings has the setting that raises the limit behind a reason.
var limitSettings = map[string]string{
	"keys": "MAX_KEYS", "waiters": "MAX_TOTAL_WAITERS", "key_waiters": "MAX_WAITERS", "resumable_waiters": "MAX_RESUMABLE_WAITERS",
	"reservations": "MAX_RESERVATIONS", "over_limit": "MAX_CONNECTIONS",
}

// refusals compares the server's counters with what the log was told. One goroutine calls it.
type refusals struct {
	log  *slog.Logger
	told map[string]*refusal // by message and reason
}

type refusal struct {
	count uint64        // told so far
	pause time.Duration // from the last line to the next
	next  time.Duration // no line before
}

// watchRefusals logs until the workers stop.
func (s *Server) watchRefusals() {
	r := refusals{log: s.log, told: make(map[string]*refusal)}
	s.workers.RunWorker(func() {
		tick := time.NewTicker(refusalsPeriod)
		defer tick.Stop()
		for {
			select {
			case <-s.workers.ShouldStop():
				return
			case <-tick.C:
			}
			var acquires, reservations []busyCount
			if !s.decider.call(func() { acquires, reservations = s.decider.busyAcquires(), s.decider.busyReservations() }) {
				return
			}
			now := time.Since(s.started)
			r.look(now, s.engine.Stats(), acquires)
			for _, b := range reservations {
				r.tell(now, "reservations rejected as busy", b.reason, b.count)
			}
			if limit, count := s.api.Overflows(); limit < httpapi.MaxConnections {
				r.tell(now, "HTTP connections or long polls rejected or closed; raise ulimit -n or LimitNOFILE", "open_files", count)
			}
		}
	})
}

// look logs what has been refused since the last look, at now.
func (r *refusals) look(now time.Duration, loops eventloop.Stats, busy []busyCount) {
	for _, b := range busy {
		r.tell(now, "acquires rejected as busy", b.reason, b.count)
	}
	for reason, n := range loops.HandshakeFailures {
		if reason != "left" { // health checks connect and leave
			r.tell(now, "client authentication failures", reason, n)
		}
	}
	for reason, n := range loops.FrameFaults {
		r.tell(now, "connections closed after a malformed frame", reason, n)
	}
	r.tell(now, "connections rejected or closed", "over_limit", loops.OverCap)
	r.tell(now, "connections rejected or closed", "slow", loops.SlowCloses)
	r.tell(now, "connections rejected or closed", "overrun", loops.Overruns)
}

func (r *refusals) tell(now time.Duration, what, reason string, count uint64) {
	t := r.told[what+reason]
	if t == nil {
		t = &refusal{pause: refusalsPeriod}
		r.told[what+reason] = t
	}
	if count == t.count || now < t.next {
		return
	}
	if now >= t.next+2*refusalsPeriod { // it had ended meanwhile
		t.pause = refusalsPeriod
	}
	line := []any{"reason", reason, "count", count - t.count}
	if setting := limitSettings[reason]; setting != "" {
		line = append(line, "setting", setting)
	}
	r.log.Warn(what, line...)
	t.count, t.next, t.pause = count, now+t.pause, min(2*t.pause, refusalsLongest)
}

// busyCount is how many requests were answered busy for one reason.
type busyCount struct {
	reason string // as the metrics name it for acquires
	count  uint64
}

// busyAcquires is called with the turn, as is busyReservations.
func (d *decider) busyAcquires() []busyCount {
	c := d.table.Counts()
	return []busyCount{
		{"in_flight", d.turnedAway}, {"keys", c.BusyKeys}, {"waiters", c.BusyWaiters}, {"key_waiters", c.BusyKeyWaiters},
		{"tokens_spent", c.BusySpent}, {"grace", c.BusyGrace}, {"resumable_waiters", c.BusyResumable},
		{"semaphore_key", d.table.ReservationCounts().DirectAcquires},
	}
}

func (d *decider) busyReservations() []busyCount {
	c := d.table.ReservationCounts()
	return []busyCount{{"reservations", c.Busy - c.BusyGrace}, {"grace", c.BusyGrace}, {"in_flight", d.overloaded}}
}

// logBusy logs one acquire that is answered busy, with the turn: the reason is the counter that has moved. An answer that was
// held back for older ones (wire 0.1) has none any more.
func (d *decider) logBusy(r *locktable.Reply) {
	now := d.busyAcquires()
	reason := "held back"
	for i := range now {
		if d.busySeen != nil && now[i].count > d.busySeen[i].count || d.busySeen == nil && now[i].count > 0 {
			reason = now[i].reason
		}
	}
	d.busySeen = now
	d.log.Debug("acquire rejected as busy", "reason", reason, "key", string(r.Key), "id", r.ID)
}

// debugs says whether a log takes lines at level debug.
func debugs(log *slog.Logger) bool { return log.Enabled(context.Background(), slog.LevelDebug) }

// mistaken tells of a client that speaks another wire than the port it came to, and what helps.
func (s *Server) mistaken(from netip.Addr, port, client codec.Wire) {
	for _, l := range s.settings.AllListeners() {
		if l.Wire != client.Name() {
			continue
		}
		help := "set " + l.Setting + "=host:port, and connect the client there"
		if l.Addr != "" {
			help = "connect the client to " + l.Addr + " (" + l.Setting + ")"
		}
		s.log.Warn("client uses the wrong protocol version for this port", "client", from.String(), "port_wire", port.Name(),
			"client_wire", client.Name(), "help", help)
	}
}
