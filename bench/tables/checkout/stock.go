package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
	"github.com/ticketing-go/ticketing/client/fence"
)

// seats is the number of stock rows with one unit each. Row 0 is the hot one, and has as many units as a turn gives it.
const seats = 8000

var errOversold = errors.New("the orders do not match the stock")

func createTables(ctx context.Context, db *sql.DB, kind string) error {
	var rows []string
	for id := range seats + 1 {
		rows = append(rows, fmt.Sprintf("(%d, 1)", id))
	}
	schema, analyze := fence.MySQL.Schema(), "ANALYZE TABLE stock"
	if kind == job.PostgreSQL {
		schema, analyze = fence.PostgreSQL.Schema(), "ANALYZE stock"
	}
	return execAll(ctx, db, schema,
		"CREATE TABLE stock (id int PRIMARY KEY, units int NOT NULL)",
		"CREATE TABLE orders (id serial PRIMARY KEY, item int NOT NULL)",
		"INSERT INTO stock VALUES "+strings.Join(rows, ", "),
		analyze)
}

func restock(ctx context.Context, db *sql.DB, hotUnits int) error {
	return execAll(ctx, db,
		"DELETE FROM orders",
		"UPDATE stock SET units = 1 WHERE units <> 1",
		fmt.Sprintf("UPDATE stock SET units = %d WHERE id = 0", hotUnits))
}

func execAll(ctx context.Context, db *sql.DB, statements ...string) error {
	for _, statement := range statements {
		if _, err := db.ExecContext(ctx, statement); err != nil {
			return err
		}
	}
	return nil
}

// books are what the database says of a turn.
type books struct {
	orders int
	sold   int // units
	least  int // units of any row
}

func readBooks(ctx context.Context, db *sql.DB, hotUnits int) (books, error) {
	var b books
	var left int
	err := db.QueryRowContext(ctx, "SELECT (SELECT count(*) FROM orders), sum(units), min(units) FROM stock").Scan(&b.orders, &left, &b.least)
	b.sold = hotUnits + seats - left
	return b, err
}

// audit returns errOversold unless each confirmed order is stored, and has taken units that existed.
func (b books) audit(confirmed, unitsPerOrder int) error {
	if b.orders != confirmed || b.sold != confirmed*unitsPerOrder || b.least < 0 {
		return fmt.Errorf("%w: %d were confirmed and %d stored, the stock fell by %d, and its least row has %d",
			errOversold, confirmed, b.orders, b.sold, b.least)
	}
	return nil
}
