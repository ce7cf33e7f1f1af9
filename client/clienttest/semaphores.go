package clienttest

import (
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/internal/httpapi"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/views"
)

// semaphoreOps are the requests that reservation.Admin sends. The daemon's admin API cannot serve them here, because it links Raft.
var semaphoreOps = map[string]locktable.SemaphoreOp{
	"PATCH /semaphores/-":       locktable.SetSemaphore,
	"DELETE /semaphores/-":      locktable.DeleteSemaphore,
	"POST /semaphores/-/pause":  locktable.PauseSemaphore,
	"POST /semaphores/-/resume": locktable.ResumeSemaphore,
	"POST /semaphores/-/close":  locktable.CloseSemaphore,
	"POST /semaphores/-/purge":  locktable.PurgeSemaphore,
}

// Admin returns a client that controls the server's semaphores and reservations.
func (s *Server) Admin() *reservation.Admin {
	s.tb.Helper()
	a, err := reservation.NewAdmin("localhost", reservation.Options{Transport: transport{s, s.adminRoutes()}})
	if err != nil {
		s.tb.Fatalf("clienttest: %v", err)
	}
	return a
}

// SetSemaphore creates an open semaphore, or changes its capacity. Admin has the other controls.
func (s *Server) SetSemaphore(name string, capacity int) {
	s.tb.Helper()
	if err := s.Admin().SetSemaphore(s.tb.Context(), name, reservation.Controls{Capacity: &capacity}); err != nil {
		s.tb.Fatalf("clienttest: %v", err)
	}
}

func (s *Server) serveAdmin(w http.ResponseWriter, r *http.Request) {
	q := &locktable.SemaphoreRequest{Op: semaphoreOps[r.Method+" "+r.URL.Path], Name: r.URL.Query().Get("name")}
	err := readControls(r.Body, q)
	if err == nil && r.Method != http.MethodGet {
		q.Done = func(_ locktable.SemaphoreView, failure error) { err = failure }
		s.update(func(now time.Duration) { s.table.SubmitSemaphore(now, q) })
	}
	var view locktable.SemaphoreView
	var exists bool
	s.update(func(now time.Duration) { view, exists = s.table.Semaphore(now, q.Name) })
	if r.Method == http.MethodGet && !exists {
		err = locktable.ErrNoSemaphore
	}
	respond(w, "semaphore", q.Name, views.Semaphore(&view), err)
}

func readControls(body io.Reader, q *locktable.SemaphoreRequest) error {
	var given struct {
		Capacity     *int
		Shuffle      *bool
		Message      *string
		Holders      bool
		Rate, Reason string
		OpenAt       string `json:"open_at"`
	}
	if err := json.NewDecoder(body).Decode(&given); err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	q.Capacity, q.Shuffle, q.Reason = given.Capacity, given.Shuffle, given.Reason
	q.Holders = given.Holders
	q.Message = given.Message
	if given.OpenAt != "" {
		at, _ := time.Parse(time.RFC3339Nano, given.OpenAt) // "now" gives the zero time, which opens at once
		q.OpenAt = &at
	}
	if given.Rate != "" {
		grants, per, err := input.Rate(given.Rate, locktable.MaxSemaphoreRate)
		if err != nil {
			return err
		}
		q.Rate = &locktable.Rate{Grants: grants, Per: per}
	}
	return nil
}

// markPresale creates the mark that r names, if its door has none.
func (s *Server) markPresale(r *httpapi.Request) (err error) {
	s.update(func(now time.Duration) {
		var change *locktable.SemaphoreRequest
		change, err = r.MarkChange(func(name string) (locktable.SemaphoreView, bool) { return s.table.Semaphore(now, name) })
		if change != nil {
			change.Done = func(_ locktable.SemaphoreView, failure error) { err = failure }
			s.table.SubmitSemaphore(now, change)
		}
	})
	return err
}
