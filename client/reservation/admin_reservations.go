package reservation

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// listPage is the number of reservations per request. With the longest IDs and names, it fits maxResponseBytes.
const listPage = 250

// Record is what an operator sees of a reservation. Fields that do not apply to its state are zero.
type Record struct {
	ID, Client, Serial string // Client is "-" if it has no name
	State              State
	Semaphore          string
	Keys               []string
	Created            time.Time
	LastRequest        time.Time // zero if there was none since the last election
	Promoted           bool
	MissedOffers       int

	Ahead   int           // waiters ahead, without those who are away; negative if it does not wait, or if unknown
	ETA     time.Duration // estimated wait; zero if unknown
	Away    bool          // it was passed over or missed an offer, and keeps its rank
	Overdue bool          // it would be passed over now

	Token     uint64
	ExpiresIn time.Duration

	Ended   Cause
	EndedAt time.Time
	WasHeld bool
}

type recordBody struct {
	ID           string      `json:"id"`
	Client       string      `json:"client"`
	Serial       json.Number `json:"serial"`
	State        State       `json:"state"`
	Semaphore    string      `json:"semaphore"`
	Keys         []string    `json:"keys"`
	Created      time.Time   `json:"created"`
	LastRequest  time.Time   `json:"last_request"`
	Promoted     bool        `json:"promoted"`
	MissedOffers int         `json:"missed_offers"`
	Ahead        *int        `json:"ahead"`
	ETA          float64     `json:"eta_seconds"`
	Away         bool        `json:"away"`
	Overdue      bool        `json:"overdue"`
	Token        uint64      `json:"token"`
	ExpiresIn    float64     `json:"expires_in_seconds"`
	Ended        Cause       `json:"ended"`
	EndedAt      time.Time   `json:"ended_at"`
	WasHeld      bool        `json:"was_held"`
}

func (b *recordBody) complete() bool { return b.Serial != "" && b.State != "" }

func (b *recordBody) record() Record {
	r := Record{
		ID: b.ID, Client: b.Client, Serial: b.Serial.String(), State: b.State, Semaphore: b.Semaphore, Keys: b.Keys,
		Created: b.Created, LastRequest: b.LastRequest, Promoted: b.Promoted, MissedOffers: b.MissedOffers,
		Ahead: -1, ETA: duration(b.ETA), Away: b.Away, Overdue: b.Overdue,
		Token: b.Token, ExpiresIn: duration(b.ExpiresIn),
		Ended: b.Ended, EndedAt: b.EndedAt, WasHeld: b.WasHeld,
	}
	if b.Ahead != nil {
		r.Ahead = *b.Ahead
	}
	return r
}

// Target names a reservation for Admin.
type Target struct {
	ID string
	// Client is needed if several client names have the ID. Without it, such a call fails with ErrRejected.
	Client string
}

// Reservation reads a reservation, or how it ended, without affecting it. It returns ErrNotFound if the server remembers neither.
func (a *Admin) Reservation(ctx context.Context, t Target) (Record, error) {
	return a.record(ctx, t.ID, call{method: http.MethodGet, query: url.Values{"client": {t.Client}}})
}

// Promote moves a waiter ahead of all that were not promoted before it, and records why in the audit log. It fails with
// ErrRejected for a reservation that has ended or is for keys, and before the semaphore opens.
func (a *Admin) Promote(ctx context.Context, t Target, why string) (Record, error) {
	return a.changeReservation(ctx, t, "/promote", why)
}

// Remove ends a reservation in any state, and records why in the audit log. It fails with ErrRejected if the reservation has
// already ended for another cause.
func (a *Admin) Remove(ctx context.Context, t Target, why string) (Record, error) {
	return a.changeReservation(ctx, t, "/remove", why)
}

// changeReservation reads the serial first, so that a retry cannot reach a later reservation with the same ID.
func (a *Admin) changeReservation(ctx context.Context, t Target, action, why string) (Record, error) {
	r, err := a.Reservation(ctx, t)
	if err != nil {
		return Record{}, err
	}
	query := url.Values{"client": {r.Client}, "serial": {r.Serial}}
	return a.record(ctx, t.ID, call{method: http.MethodPost, path: action, query: query, body: map[string]string{"why": why}})
}

func (a *Admin) record(ctx context.Context, id string, call call) (Record, error) {
	if id == "" || id == "." || id == ".." || strings.Contains(id, "/") {
		return Record{}, fmt.Errorf("%w: %q is not an ID", ErrInvalid, id)
	}
	call.path = "/reservations/" + url.PathEscape(id) + call.path
	call.plainErrors = true
	var body recordBody
	if _, err := a.client.do(ctx, call, &body); err != nil {
		return Record{}, err
	}
	return body.record(), nil
}

type pageBody struct {
	Reservations []recordBody `json:"reservations"`
	Next         string       `json:"next"`
}

func (b *pageBody) complete() bool { return b.Reservations != nil }

// Reservations yields those inside a semaphore, then its waiters in order, then those who are away. It reads them in pages, so one
// that changes meanwhile may appear twice or not at all. An error ends the sequence.
func (a *Admin) Reservations(ctx context.Context, semaphore string) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		query := url.Values{"semaphore": {semaphore}, "limit": {strconv.Itoa(listPage)}}
		for {
			var page pageBody
			if _, err := a.client.do(ctx, call{method: http.MethodGet, path: "/reservations", query: query, plainErrors: true}, &page); err != nil {
				yield(Record{}, err)
				return
			}
			for i := range page.Reservations {
				if !yield(page.Reservations[i].record(), nil) {
					return
				}
			}
			if page.Next == "" {
				return
			}
			query.Set("from", page.Next)
		}
	}
}
