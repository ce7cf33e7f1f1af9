package clienttest

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/views"
)

// adminRoutes serves the requests that reservation.Admin sends.
func (s *Server) adminRoutes() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/semaphores/", s.serveAdmin)
	mux.HandleFunc("GET /reservations", s.listReservations)
	mux.HandleFunc("GET /reservations/{id}", s.serveReservation(0))
	mux.HandleFunc("POST /reservations/{id}/promote", s.serveReservation(locktable.PromoteReservation))
	mux.HandleFunc("POST /reservations/{id}/remove", s.serveReservation(locktable.RemoveReservation))
	return mux
}

func (s *Server) listReservations(w http.ResponseWriter, r *http.Request) {
	name, from := r.URL.Query().Get("semaphore"), r.URL.Query().Get("from")
	var page locktable.ReservationPage
	var err error
	s.update(func(now time.Duration) { page, err = s.table.ListReservations(now, name, from, listPage) })
	list := answer.Reservations{Reservations: []answer.Reservation{}, Next: page.Next}
	for i := range page.Reservations {
		list.Reservations = append(list.Reservations, views.Reservation(&page.Reservations[i]))
	}
	respond(w, "semaphore", name, list, err)
}

// listPage is the number of reservations in a page.
const listPage = 100

// serveReservation applies op, unless it is 0, and responds with the reservation.
func (s *Server) serveReservation(op locktable.ReservationOp) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := s.findReservation(r)
		removedAgain := op == locktable.RemoveReservation && v.Ended == locktable.EndedRemoved
		if err == nil && op != 0 && !removedAgain {
			err = s.changeReservation(op, &v)
		}
		if err == nil {
			v, err = s.findReservation(r)
		}
		respond(w, "reservation", r.PathValue("id"), views.Reservation(&v), err)
	}
}

func (s *Server) findReservation(r *http.Request) (locktable.ReservationView, error) {
	var found []locktable.ReservationView
	s.update(func(now time.Duration) { found = s.table.FindReservations(now, r.PathValue("id")) })
	if client := r.URL.Query().Get("client"); client != "" {
		found = slices.DeleteFunc(found, func(v locktable.ReservationView) bool { return v.Client != client })
	}
	switch len(found) {
	case 0:
		return locktable.ReservationView{}, locktable.ErrNoReservation
	case 1:
		return found[0], nil
	}
	return locktable.ReservationView{}, fmt.Errorf("%w: several clients have this ID", locktable.ErrRejected)
}

func (s *Server) changeReservation(op locktable.ReservationOp, v *locktable.ReservationView) (err error) {
	if v.State == 0 {
		return fmt.Errorf("%w: it has already ended (%s)", locktable.ErrRejected, v.Ended)
	}
	q := &locktable.ReservationRequest{Op: op, Client: v.Client, ID: v.ID, Serial: v.Serial}
	q.Done = func(_ locktable.Reservation, failure error) { err = failure }
	s.update(func(now time.Duration) { s.table.SubmitReservation(now, q) })
	return err
}

// respond writes a result, or an error in the form of the admin API.
func respond(w http.ResponseWriter, kind, name string, result any, err error) {
	status := http.StatusBadRequest
	switch {
	case err == nil:
		_ = json.NewEncoder(w).Encode(result) // the response is in memory
		return
	case errors.Is(err, locktable.ErrNoSemaphore), errors.Is(err, locktable.ErrNoReservation):
		status = http.StatusNotFound
	case errors.Is(err, locktable.ErrRejected):
		status = http.StatusConflict
	}
	http.Error(w, fmt.Sprintf("%s %q: %v", kind, name, err), status)
}
