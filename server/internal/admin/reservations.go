package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/views"
	"github.com/ticketing-go/ticketing/server/internal/dashboard"
)

// Reservations gives the admin API access to the leader's reservations. Its methods are called concurrently, and fail with the
// errors of package locktable.
type Reservations interface {
	// Find returns the reservations with an ID, as locktable.Table.FindReservations does.
	Find(id string) ([]locktable.ReservationView, error)
	// List returns a page of a semaphore's reservations, as locktable.Table.ListReservations does.
	List(semaphore, from string, limit int) (locktable.ReservationPage, error)
	// ListCarts returns a page of the reservations of keys, as locktable.Table.ListCarts does, but only the last page is short.
	ListCarts(from string, limit int) (locktable.ReservationPage, error)
	// Change returns once the promotion or removal q is committed. It ignores q.Done.
	Change(ctx context.Context, q locktable.ReservationRequest) (locktable.Reservation, error)
}

// defaultReservationPage is the number of reservations in a page without a limit parameter.
const defaultReservationPage = 100

var (
	errAmbiguous = errors.New("several clients have this ID")
	errEnded     = errors.New("it has already ended")
	errUnknownID = fmt.Errorf("%w; if it has ended and is no longer remembered, search the audit log", locktable.ErrNoReservation)
)

// reservationRoutes returns the handlers that run on the leader, by pattern.
func (p *pages) reservationRoutes() map[string]http.HandlerFunc {
	if p.reservations == nil {
		return nil
	}
	return map[string]http.HandlerFunc{
		"GET /reservations":               p.listReservations,
		"GET /reservations/{id}":          p.showReservation,
		"POST /reservations/{id}/promote": p.changeReservation(locktable.PromoteReservation),
		"POST /reservations/{id}/remove":  p.changeReservation(locktable.RemoveReservation),
	}
}

// listReservations serves a search by ID, or a page of a semaphore or of the carts.
func (p *pages) listReservations(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	want, err := readSelector(r.URL.RawQuery, "id", "semaphore", "carts", "from", "limit")
	subjects := slices.DeleteFunc([]string{"id", "semaphore", "carts"}, func(name string) bool { return !query.Has(name) })
	if len(subjects) != 1 || (query.Has("carts") && query.Get("carts") != "true") {
		err = cmp.Or(err, errors.New("give either id or semaphore, or carts=true"))
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	limit, ok := readLimit(w, query, defaultReservationPage)
	if !ok {
		return
	}
	var page locktable.ReservationPage
	switch subjects[0] {
	case "id":
		page.Reservations, err = p.findReservations(query.Get("id"))
	case "carts":
		page, err = p.reservations.ListCarts(query.Get("from"), limit)
	default:
		page, err = p.reservations.List(query.Get("semaphore"), query.Get("from"), limit)
	}
	switch {
	case err != nil && query.Has("id"):
		reservationError(w, query.Get("id"), err)
		return
	case err != nil && query.Has("carts"):
		http.Error(w, "cannot list the carts: "+err.Error(), statusOf(err))
		return
	case err != nil:
		semaphoreError(w, query.Get("semaphore"), err)
		return
	}
	list := answer.Reservations{Reservations: []answer.Reservation{}, Next: page.Next, Time: time.Now().UTC()}
	for _, v := range slices.DeleteFunc(page.Reservations, want.excludes) {
		list.Reservations = append(list.Reservations, views.Reservation(&v))
	}
	writeJSON(w, list)
}

func (p *pages) findReservations(id string) ([]locktable.ReservationView, error) {
	if err := checkReservationID(id); err != nil {
		return nil, err
	}
	return p.reservations.Find(id)
}

// selectReservation returns the one reservation that the path and query of r name.
func (p *pages) selectReservation(r *http.Request) (*locktable.ReservationView, error) {
	want, err := readSelector(r.URL.RawQuery)
	if err != nil {
		return nil, err
	}
	found, err := p.findReservations(r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	found = slices.DeleteFunc(found, want.excludes)
	switch len(found) {
	case 0:
		return nil, errUnknownID
	case 1:
		return &found[0], nil
	}
	clients := make([]string, len(found))
	for i := range found {
		clients[i] = fmt.Sprintf("%q (%s)", found[i].Client, found[i].State)
	}
	return nil, fmt.Errorf("%w; name the client: %s", errAmbiguous, strings.Join(clients, ", "))
}

func (p *pages) showReservation(w http.ResponseWriter, r *http.Request) {
	v, err := p.selectReservation(r)
	if err != nil {
		reservationError(w, r.PathValue("id"), err)
		return
	}
	writeJSON(w, views.Reservation(v))
}

func (p *pages) changeReservation(op locktable.ReservationOp) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := p.commitChange(r, op)
		if err != nil {
			reservationError(w, r.PathValue("id"), err)
			return
		}
		writeJSON(w, views.Reservation(v))
	}
}

// commitChange promotes or removes the reservation that r names, and returns its state afterwards.
func (p *pages) commitChange(r *http.Request, op locktable.ReservationOp) (*locktable.ReservationView, error) {
	why, err := readReservationChange(r.Body)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", locktable.ErrInvalid, err)
	}
	v, err := p.selectReservation(r)
	if err != nil {
		return nil, err
	}
	removes := op == locktable.RemoveReservation
	if v.State == 0 {
		return v, endedError(v.Ended, removes)
	}
	note := withReason(operatorHost(r), why)
	result, err := p.reservations.Change(r.Context(), locktable.ReservationRequest{Op: op, Client: v.Client, ID: v.ID, Serial: v.Serial, Note: note})
	endedMeanwhile := errors.Is(err, locktable.ErrNoReservation) || (result.Ended != 0 && result.Ended != locktable.EndedRemoved)
	if endedMeanwhile {
		return removedView(v), endedError(result.Ended, removes)
	}
	if err != nil {
		return nil, err
	}
	if removes {
		p.recordChange("removed", "Removed ", v, note, why)
		return removedView(v), nil
	}
	if v.State == locktable.ReservationWaiting {
		p.recordChange("promoted", "Promoted ", v, note, why)
	}
	return promotedView(v, &result), nil
}

// endedError is the result of changing a reservation that has ended: nil for a repeated removal.
func endedError(cause locktable.Ending, removes bool) error {
	switch {
	case removes && cause == locktable.EndedRemoved:
		return nil
	case cause == 0:
		return errEnded
	}
	return fmt.Errorf("%w (%s)", errEnded, cause)
}

func (p *pages) recordChange(change, title string, v *locktable.ReservationView, note, why string) {
	p.log.Info("reservation changed", "id", v.ID, "client", v.Client, "serial", v.Serial, "change", change, "by", note)
	p.feed.Mark(dashboard.Mark{Text: title + v.ID, More: why})
}

// removedView and promotedView derive the response from the commit, because a second lookup could find a successor with the same ID.
func removedView(before *locktable.ReservationView) *locktable.ReservationView {
	return &locktable.ReservationView{
		Client: before.Client, ID: before.ID, Serial: before.Serial, Created: before.Created, Semaphore: before.Semaphore,
		Ended: locktable.EndedRemoved, EndedAt: time.Now(), WasHeld: before.State == locktable.ReservationHeld,
	}
}

func promotedView(before *locktable.ReservationView, result *locktable.Reservation) *locktable.ReservationView {
	v := *before
	v.State, v.Ahead, v.ETA = result.State, result.Ahead, result.ETA
	v.Promoted = v.Promoted || result.State == locktable.ReservationWaiting
	v.Away, v.Overdue = false, false
	v.ExpiresIn = result.ExpiresIn
	return &v
}

func reservationError(w http.ResponseWriter, id string, err error) {
	http.Error(w, fmt.Sprintf("reservation %.*q: %v", locktable.MaxLongReservationIDBytes, id, err), statusOf(err))
}
