package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"
)

var errAccounts = errors.New("the shop's accounts are wrong")

// accounts are what the Django shop and its provider have stored, once all orders are settled.
type accounts struct {
	states     map[string]string // by order
	charges    map[string]int    // by order
	deliveries map[string]int    // by order
	seats      map[string]string // the order of each sold seat
	seatLines  [][2]string       // the seat and the order of each paid line
	standing   int               // tickets that have left the stock
}

// stockShop empties the Django shop. With a hall of 0, it keeps the example's few seats, which nobody buys.
func stockShop(ctx context.Context, db *sql.DB, hall int) error {
	statements := []string{
		"CREATE TABLE IF NOT EXISTS deliveries (order_id varchar(36))",
		"DELETE FROM deliveries",
		"DELETE FROM shop_line",
		"DELETE FROM shop_ticket",
		"DELETE FROM shop_order",
		"DELETE FROM ticketing_fence",
		fmt.Sprint("UPDATE shop_tier SET remaining = ", ampleUnits),
	}
	if hall > 0 {
		var rows []string
		for seat := range hall {
			rows = append(rows, fmt.Sprintf("('gala-A%d', 6000, 0, %d)", seat, seat))
		}
		insert := "INSERT INTO shop_seat (name, cents, row_index, number) VALUES " + strings.Join(rows, ", ")
		statements = append(statements, "DELETE FROM shop_seat", insert)
	}
	return execAll(ctx, db, statements...)
}

func readAccounts(ctx context.Context, db *sql.DB, charges map[string]int) (accounts, error) {
	a := accounts{states: map[string]string{}, charges: charges, deliveries: map[string]int{}, seats: map[string]string{}}
	const paidSeats = "SELECT seat_id, order_id FROM shop_line JOIN shop_order o ON o.id = order_id WHERE seat_id IS NOT NULL AND state = 'paid'"
	err := errors.Join(
		eachPair(ctx, db, "SELECT id, state FROM shop_order", func(order, state string) { a.states[order] = state }),
		eachPair(ctx, db, "SELECT order_id, '' FROM deliveries", func(order, _ string) { a.deliveries[order]++ }),
		eachPair(ctx, db, "SELECT seat_id, order_id FROM shop_ticket", func(seat, order string) { a.seats[seat] = order }),
		eachPair(ctx, db, paidSeats, func(seat, order string) { a.seatLines = append(a.seatLines, [2]string{seat, order}) }),
		db.QueryRowContext(ctx, fmt.Sprintf("SELECT sum(%d - remaining) FROM shop_tier", ampleUnits)).Scan(&a.standing),
	)
	return a, err
}

// eachPair passes on the rows of a query with two columns.
func eachPair(ctx context.Context, db *sql.DB, query string, use func(first, second string)) error {
	rows, err := db.QueryContext(ctx, query)
	if err != nil {
		return err
	}
	defer func() { _ = rows.Close() }()
	for rows.Next() {
		var first, second string
		if err := rows.Scan(&first, &second); err != nil {
			return err
		}
		use(first, second)
	}
	return rows.Err()
}

// audit returns errAccounts unless every order is either paid, charged once and delivered once, or canceled without
// either. The stock and what the buyers were told must agree with that.
func (a accounts) audit(trips []trip) error {
	paid := 0
	for order, state := range a.states {
		want := 0
		if state == "paid" {
			want = 1
		}
		if state == "pending" || a.charges[order] != want || a.deliveries[order] != want {
			return fmt.Errorf("%w: order %s is %s, with %d charges and %d deliveries", errAccounts, order, state, a.charges[order], a.deliveries[order])
		}
		paid += want
	}
	if len(a.charges) != paid || len(a.deliveries) != paid || a.standing != paid {
		return fmt.Errorf("%w: %d orders are paid, %d charged and %d delivered, and the stock fell by %d",
			errAccounts, paid, len(a.charges), len(a.deliveries), a.standing)
	}
	for _, t := range trips {
		if t.outcome == bought && a.states[t.order] != "paid" {
			return fmt.Errorf("%w: the buyer of order %s was wrongly told that it is paid", errAccounts, t.order)
		}
	}
	for _, line := range a.seatLines {
		if seat, order := line[0], line[1]; a.seats[seat] != order {
			return fmt.Errorf("%w: order %s has paid for seat %s, and does not have it", errAccounts, order, seat)
		}
	}
	if len(a.seats) != len(a.seatLines) {
		return fmt.Errorf("%w: %d seats are sold, and %d paid for", errAccounts, len(a.seats), len(a.seatLines))
	}
	return nil
}
