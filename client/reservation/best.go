package reservation

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/internal/keylimit"
)

const maxCandidates = 1000 // the server's limit for one pick, in keys

// Letters for a seat during a pick. The first is the server's.
const (
	letterFree = 'f'
	letterSold = 's'
)

// PickRequest describes the seats that [SeatMap.Pick] looks for.
type PickRequest struct {
	// Count is the number of adjacent seats, from 1 to 16.
	Count int
	// Rows are lists of adjacent seats, best first, and each is filled from its start. Begin a new list at each aisle.
	// There may be any number of seats, and all must be keys of the map.
	Rows [][]string
	// Sold returns the keys of the seats that are sold or blocked. It is required, and is called once for each attempt.
	// If sold carts end with [Reservation.Retire], its result may be up to 10 s old.
	Sold func(context.Context) ([]string, error)
	// Lease is how long the cart lasts without renewal. The default is 30 s.
	Lease time.Duration
}

// Pick creates a cart with the first Count adjacent seats of Rows that are neither taken nor sold. It fails with ErrUnavailable if
// there are none, or if other buyers have been faster for all of Options.RetryFor. An error of Sold is returned as it is.
//
// id is as for [Client.Create], also after ErrIndeterminate. A repeated call returns the same cart, provided that it has Count
// adjacent unsold seats of one row. Any other reservation with that ID makes the call fail with ErrConflict.
//
// The transaction that sells the seats must still check that they are unsold. After its commit, call [Reservation.Retire].
func (m *SeatMap) Pick(ctx context.Context, id string, req PickRequest) (*Reservation, error) {
	if err := m.checkPick(id, req); err != nil {
		return nil, err
	}
	deadline := time.Now().Add(m.client.retryFor)
	for {
		cart, again, err := m.attemptPick(ctx, id, req)
		if !again || !time.Now().Before(deadline) {
			return cart, err
		}
	}
}

// checkPick looks at all rows. Otherwise a wrong name in a back row would fail only once the better rows are sold.
func (m *SeatMap) checkPick(id string, req PickRequest) error {
	switch {
	case !isValidID(id):
		return errInvalidID
	case req.Count < 1 || req.Count > keylimit.PerSet:
		return fmt.Errorf("%w: Count must be from 1 to %d", ErrInvalid, keylimit.PerSet)
	case req.Sold == nil:
		return fmt.Errorf("%w: Sold is required, because Ticketing does not know which seats are sold", ErrInvalid)
	}
	seats := m.finder()
	for _, row := range req.Rows {
		for _, key := range row {
			if seats.find(key) < 0 {
				return fmt.Errorf("%w: the seat %q is in Rows, but not in the map", ErrInvalid, key)
			}
		}
	}
	return nil
}

// attemptPick sets again if it has failed, but an attempt with a newer map may succeed.
func (m *SeatMap) attemptPick(ctx context.Context, id string, req PickRequest) (cart *Reservation, again bool, err error) {
	hall, err := m.survey(ctx, req.Sold)
	if err != nil {
		return nil, false, err
	}
	lists, cutOff := hall.candidates(req.Rows, req.Count)
	if len(lists) == 0 {
		err = &Error{Status: http.StatusConflict, Code: "unavailable", Detail: "no row has enough adjacent seats that are free and unsold"}
	} else {
		cart, err = m.client.Create(ctx, id, Request{Pick: req.Count, From: lists, Lease: req.Lease})
		if !errors.Is(err, ErrConflict) {
			return cart, cutOff && errors.Is(err, ErrUnavailable), err
		}
	}

	// The seats of an earlier call with this ID show as held, so they were not among the candidates.
	cart, readErr := m.earlierCart(ctx, id)
	switch {
	case errors.Is(readErr, ErrNotFound):
		return nil, errors.Is(err, ErrConflict), err
	case readErr != nil:
		return nil, false, readErr
	case cart.Status().State == Held && hall.isUnsoldRun(cart.Keys(), req.Rows, req.Count):
		return cart, false, nil
	}
	const detail = "this ID has other seats, or sold ones; look for the buyer's order first, because it may already have them"
	return nil, false, &Error{Status: http.StatusConflict, Code: "conflict", Detail: detail}
}

// earlierCart is like Client.Get, but never returns a reservation that Hold is about to release.
func (m *SeatMap) earlierCart(ctx context.Context, id string) (*Reservation, error) {
	if err := m.client.releases.finish(ctx, id); err != nil {
		return nil, err
	}
	return m.client.Get(ctx, id)
}

func (m *SeatMap) survey(ctx context.Context, sold func(context.Context) ([]string, error)) (*hallSurvey, error) {
	// The map comes first. A sale is recorded before its cart ends, so a seat that is sold in between shows as held or as sold.
	states, err := m.States(ctx)
	if err != nil {
		return nil, err
	}
	soldKeys, err := sold(ctx)
	if err != nil {
		return nil, err
	}
	return newSurvey(m.finder(), states, soldKeys), nil
}

// A hallSurvey tells which seats of a map are free, taken or sold.
type hallSurvey struct {
	seats   seatFinder
	letters []byte // one for each key of the map
}

// newSurvey ignores sold keys that are not in the map.
func newSurvey(seats seatFinder, states string, sold []string) *hallSurvey {
	letters := []byte(states)
	for _, key := range sold {
		if position := seats.find(key); position >= 0 {
			letters[position] = letterSold
		}
	}
	return &hallSurvey{seats: seats, letters: letters}
}

// letterOf requires a key of the map.
func (h *hallSurvey) letterOf(key string) byte { return h.letters[h.seats.find(key)] }

// candidates returns the best stretches of at least count free seats, and whether the server's limit has cut off others.
func (h *hallSurvey) candidates(rows [][]string, count int) (lists [][]string, cutOff bool) {
	room := maxCandidates
	for _, row := range rows {
		start := 0
		for end := 0; end <= len(row); end++ {
			if end < len(row) && h.letterOf(row[end]) == letterFree {
				continue
			}
			stretch := row[start:end]
			start = end + 1
			if len(stretch) < count {
				continue
			}
			if room < count {
				return lists, true
			}
			if len(stretch) > room {
				return append(lists, stretch[:room]), true
			}
			lists = append(lists, stretch)
			room -= len(stretch)
		}
	}
	return lists, false
}

// isUnsoldRun reports whether keys, in any order, are count adjacent unsold seats of one row.
func (h *hallSurvey) isUnsoldRun(keys []string, rows [][]string, count int) bool {
	if len(keys) != count {
		return false
	}
	isSold := func(key string) bool { return h.letterOf(key) == letterSold }
	for _, row := range rows {
		start := slices.IndexFunc(row, func(key string) bool { return slices.Contains(keys, key) })
		if start >= 0 && start+count <= len(row) && sameKeys(row[start:start+count], keys) {
			return !slices.ContainsFunc(keys, isSold)
		}
	}
	return false
}
