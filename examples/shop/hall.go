package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
)

// A hall is all that a sale has to sell. The first web server stores it, and it never changes.
type hall struct {
	seats, standing int
}

// openHall returns the stored hall of the sale, and stores that of the flags if the sale is new. It refuses a flag that
// contradicts the database.
func (s *store) openHall(ctx context.Context, c config) (hall, error) {
	// The traces first: a web server that starts at the same time stores its hall before it leaves any.
	least, err := s.traceHall(ctx)
	if err != nil {
		return hall{}, err
	}
	stored, err := s.storedHall(ctx)
	if errors.Is(err, sql.ErrNoRows) {
		stored, err = s.storeHall(ctx, c, least)
	}
	if err != nil {
		return hall{}, err
	}
	if (c.given["seats"] && c.seats != stored.seats) || (c.given["standing"] && c.standing != stored.standing) {
		return hall{}, fmt.Errorf("the database has the sale %q with -seats %d -standing %d; leave out both flags to continue it, or choose another -sale",
			s.sale, stored.seats, stored.standing)
	}
	return stored, nil
}

// traceHall returns the smallest hall that explains the sale's tickets and stock. It is empty for a new sale.
func (s *store) traceHall(ctx context.Context) (h hall, err error) {
	const query = `SELECT
		(SELECT coalesce(max(seat) + 1, 0) FROM tickets WHERE sale = $1),
		(SELECT coalesce(sum(units), 0) FROM standing_stock WHERE sale = $1) +
		(SELECT coalesce(sum(quantity), 0) FROM standing_orders WHERE sale = $1)`
	err = s.db.QueryRowContext(ctx, query, s.sale).Scan(&h.seats, &h.standing)
	return h, err
}

// storeHall returns the hall that is stored afterwards, which may be that of another web server. A sale that has left traces
// without a hall was begun by release 1.20.0 or earlier, and only the operator knows its number of seats.
func (s *store) storeHall(ctx context.Context, c config, least hall) (hall, error) {
	h := c.hall
	if least != (hall{}) {
		if !c.given["seats"] || c.seats < least.seats {
			return hall{}, fmt.Errorf("the database has the sale %q, but not its number of seats, which is at least %d; "+
				"start once with the -seats that the sale began with (the default was %d)", s.sale, max(1, least.seats), defaultSeats)
		}
		h.standing = least.standing
	}
	_, err := s.db.ExecContext(ctx, `INSERT INTO halls (sale, seats, standing) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING`, s.sale, h.seats, h.standing)
	if err != nil {
		return hall{}, err
	}
	return s.storedHall(ctx)
}

func (s *store) storedHall(ctx context.Context) (h hall, err error) {
	err = s.db.QueryRowContext(ctx, `SELECT seats, standing FROM halls WHERE sale = $1`, s.sale).Scan(&h.seats, &h.standing)
	return h, err
}
