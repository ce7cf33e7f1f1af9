package clienttest

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/httpapi"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// clientName is what the HTTP API calls every caller when it has no tokens.
const clientName = "-"

var expiries = map[locktable.ReservationState]locktable.Ending{
	locktable.ReservationWaiting: locktable.EndedIdle,
	locktable.ReservationOffered: locktable.EndedMissed,
	locktable.ReservationHeld:    locktable.EndedExpired,
}

// sales is what the server keeps for reservations beside the table. Server.mu guards it.
type sales struct {
	api       http.Handler // nil until it is needed
	url       string
	holders   map[locktable.Token]string  // the ID to which each token was reported
	latest    map[string]uint64           // the latest serial of each ID
	expired   map[uint64]locktable.Ending // by serial, for those that a test has ended
	disturbed chan struct{}               // closed and replaced when a test ends leases
}

func newSales() sales {
	return sales{
		holders: map[locktable.Token]string{}, latest: map[string]uint64{}, expired: map[uint64]locktable.Ending{}, disturbed: make(chan struct{}),
	}
}

// observe records a response of the table. It also corrects the cause of an expiry on demand, which the table took for a release.
func (s *sales) observe(r *httpapi.Request, v *locktable.Reservation) {
	if v.Serial != 0 {
		s.latest[r.ID] = v.Serial
	}
	if v.Token != 0 {
		s.holders[v.Token] = r.ID
	}
	if v.Ended == locktable.EndedReleased {
		serial := cmp.Or(r.Serial, s.latest[r.ID])
		v.Ended = cmp.Or(s.expired[serial], v.Ended)
	}
}

func (s *sales) disturb() {
	close(s.disturbed)
	s.disturbed = make(chan struct{})
}

// Reservations returns a new reservation client that is connected to the server and closed when the test ends.
func (s *Server) Reservations() *reservation.Client {
	s.tb.Helper()
	c, err := reservation.New("localhost", reservation.Options{Transport: transport{s, s.api()}})
	if err != nil {
		s.tb.Fatalf("clienttest: %v", err)
	}
	s.tb.Cleanup(c.Close)
	return c
}

// URL returns a loopback URL of the HTTP API, for code that creates its own client or runs in another process.
// It serves streams, as a node does.
func (s *Server) URL() string {
	api := s.api()
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sales.url == "" {
		listener := httptest.NewServer(api)
		s.tb.Cleanup(func() {
			listener.CloseClientConnections() // ends the long polls
			listener.Close()
		})
		s.sales.url = listener.URL
	}
	return s.sales.url
}

func (s *Server) api() http.Handler {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.sales.api == nil {
		cfg := httpapi.Config{Connections: httpapi.MaxConnections, MaxLease: locktable.DefaultMaxReservationLease, Log: slog.New(slog.DiscardHandler)}
		api, handler := httpapi.Embed(cfg, backend{s})
		s.tb.Cleanup(func() { api.Stop(context.Background()) })
		s.sales.api = handler
	}
	return s.sales.api
}

// ExpireReservation ends a reservation as if its time had run out: a holder's lease expires, an offer is missed, and a waiter idles
// out. The next waiter is served. A Hold through Server.Reservations notices at once, and other holders at their next request. The
// test fails if there is no such reservation.
func (s *Server) ExpireReservation(id string) {
	s.tb.Helper()
	s.expireReservation(id, true)
}

func (s *Server) expireReservation(id string, notify bool) {
	s.tb.Helper()
	var found locktable.Reservation
	s.update(func(now time.Duration) {
		found = s.decide(now, locktable.GetReservation, id)
		if found.Serial == 0 {
			return
		}
		found.State = cmp.Or(found.State, locktable.ReservationWaiting) // a closed semaphore reports no state
		s.sales.expired[found.Serial] = expiries[found.State]
		s.decide(now, locktable.DeleteReservation, id)
		if notify {
			s.sales.disturb()
		}
	})
	if found.Serial == 0 {
		s.tb.Errorf("clienttest: cannot expire the reservation %q: it does not exist", id)
	}
}

// decide returns the table's response to an operation, or the zero value if it fails. mu is held.
func (s *Server) decide(now time.Duration, op locktable.ReservationOp, id string) (response locktable.Reservation) {
	s.table.SubmitReservation(now, &locktable.ReservationRequest{
		Op: op, Client: clientName, ID: id, Done: func(r locktable.Reservation, _ error) { response = r },
	})
	s.advance(now)
	return response
}

func (s *Server) reservationHolding(key string) (id string, ok bool) {
	s.update(func(now time.Duration) {
		v, _ := s.table.ViewKey(now, []byte(key))
		id, ok = s.sales.holders[v.Token]
	})
	return id, ok
}

// transport calls a handler in memory.
type transport struct {
	server  *Server
	handler http.Handler
}

// RoundTrip implements http.RoundTripper.
func (t transport) RoundTrip(r *http.Request) (*http.Response, error) {
	received := r.Clone(r.Context())
	if received.Body == nil {
		received.Body = http.NoBody
	}
	defer received.Body.Close()
	response := httptest.NewRecorder()
	if r.Context().Err() == nil {
		t.handler.ServeHTTP(response, received)
	}
	if err := r.Context().Err(); err != nil {
		return nil, err
	}
	return response.Result(), nil
}

// LeasesDisturbed implements lease.Disturbed.
func (t transport) LeasesDisturbed() <-chan struct{} {
	t.server.mu.Lock()
	defer t.server.mu.Unlock()
	return t.server.sales.disturbed
}
