package queue

import (
	"context"
	"log/slog"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/ticketing-go/ticketing/client/clienttest"
	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/gate/internal/pace"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// newQueue returns a queue whose server has a frozen clock, and a semaphore of that capacity.
func newQueue(t *testing.T, capacity int, placesFile string) (*Queue, *clienttest.Server) {
	server := clienttest.NewServer(t)
	server.Freeze()
	server.SetSemaphore("door", capacity)
	counter := prometheus.NewCounter(prometheus.CounterOpts{})
	opts := Options{
		Semaphore: "door", Visit: 30 * time.Minute, MaxVisit: time.Hour, PlacesPerAddress: 2, PlacesFile: placesFile,
		Metrics: Metrics{Joins: counter, Admissions: counter, ServerErrors: counter}, Now: server.Now,
		Faults: pace.NewLog(slog.New(slog.DiscardHandler), server.Now),
	}
	shared := NewServer(t.Context(), server.Reservations(), ServerOptions{MaxCalls: 1, CallTimeout: time.Minute, GateIsBehind: func() bool { return false }})
	return New(shared, opts, nil, NewMemory(shared, opts, nil)), server
}

func admit(t *testing.T, q *Queue) ticket.Visitor {
	p, v := q.Locate(t.Context(), ticket.NewVisitor(), Rejoin, netip.Prefix{})
	gatetest.Equal(t, "state", p.State, StateAdmitted)
	return v
}

func TestASweepForgetsTheVisitsThatAreOver(t *testing.T) {
	q, server := newQueue(t, 1, "")
	admit(t, q)
	server.Advance(q.opts.MaxVisit + GracePeriod)
	admit(t, q)
	server.Advance(time.Second)
	q.Sweep(t.Context())
	gatetest.Equal(t, "visits remembered", len(q.visits.known), 2) // the second buyer's, by each of its tickets
}

func TestNoSweepRevivesAVisit(t *testing.T) {
	q, server := newQueue(t, 1, "")
	v := admit(t, q)
	q.Finish(v)
	q.server.Wait()
	server.Advance(GracePeriod)
	for since := GracePeriod; since < q.opts.MaxVisit+2*GracePeriod; since += GracePeriod / 4 {
		q.Sweep(t.Context())
		if q.Use(v, false) {
			t.Fatalf("a ticket passes %v after its visit has ended", since)
		}
		server.Advance(GracePeriod / 4)
	}
}

func TestAVisitThatTheServerHasLostIsNotAskedAboutAgain(t *testing.T) {
	q, server := newQueue(t, 1, "")
	unknown := ticket.Visitor{ID: 1, Serial: 1, Admitted: server.Now().UnixMilli()}
	server.Advance(10 * time.Minute)
	gatetest.Equal(t, "passes", q.Use(unknown, false), true)
	q.server.Wait()
	gatetest.Equal(t, "visits that the next sweep asks about again", len(q.visits.prune()), 0)
	gatetest.Equal(t, "passes after the server's response", q.Use(unknown, false), true)
}

func TestRememberedVisitsAreBounded(t *testing.T) {
	s := visits{opts: &Options{Visit: time.Hour, MaxVisit: time.Hour, Now: time.Now}, known: map[permit]*visit{}}
	for id := range uint64(maxVisits + 10) {
		s.begin(ticket.Visitor{ID: id}, 1, time.Hour, false)
	}
	gatetest.Equal(t, "visits", len(s.known), maxVisits)
}

func TestAGateThatIsBehindDoesNotBlameItsServer(t *testing.T) {
	refused := &reservation.Error{Status: http.StatusServiceUnavailable}
	for _, c := range []struct {
		behind       bool
		err          error
		serverErrors float64
		says         string
	}{
		{true, errOverloaded, 0, "lacks CPU"},
		{true, context.DeadlineExceeded, 0, "lacks CPU"},
		{true, refused, 1, "admitted still pass"},
		{false, errOverloaded, 1, "admitted still pass"},
		{false, context.DeadlineExceeded, 1, "admitted still pass"},
	} {
		var log strings.Builder
		counter := &tally{}
		opts := Options{Metrics: Metrics{ServerErrors: counter}, Now: time.Now, Faults: pace.NewLog(slog.New(slog.NewTextHandler(&log, nil)), time.Now)}
		server := NewServer(t.Context(), nil, ServerOptions{GateIsBehind: func() bool { return c.behind }})
		p := New(server, opts, nil, nil).describeFailure(ticket.NewVisitor(), c.err)
		if p.State != StateOutage || counter.count != c.serverErrors || !strings.Contains(log.String(), c.says) {
			t.Errorf("%+v: the state is %s after %v server errors, and the log says %q", c, p.State, counter.count, &log)
		}
	}
}

type tally struct {
	prometheus.Counter
	count float64
}

func (c *tally) Inc() { c.count++ }
