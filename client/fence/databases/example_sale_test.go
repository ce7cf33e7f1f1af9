package databases_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"time"

	_ "modernc.org/sqlite"

	"github.com/ticketing-go/ticketing/bench/daemon/testnode"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/fence"
)

var errSoldOut = errors.New("the seat is sold")

// sell locks a seat, and records its sale in a fenced transaction.
func sell(ctx context.Context, broker *client.Broker, db *sql.DB, seat, buyer string) error {
	ticket, err := broker.Acquire(ctx, seat, client.Wait(time.Minute), client.Work(2*time.Second))
	if err != nil {
		return err
	}
	defer ticket.Close()

	ctx = ticket.Context() // ends before the lease does
	return fence.SQLite.Transact(ctx, db, nil, ticket, func(tx *sql.Tx) error {
		// The fence rejects a holder whose lease has ended. The primary key rejects a later buyer.
		result, err := tx.ExecContext(ctx, "INSERT INTO orders (seat, buyer) VALUES (?, ?) ON CONFLICT (seat) DO NOTHING", seat, buyer)
		if err != nil {
			return err
		}
		rows, err := result.RowsAffected()
		if err == nil && rows == 0 {
			return errSoldOut
		}
		return err
	})
}

// Two buyers order the same seat, and one gets it.
//
//	go -C client/fence/databases test -v -run Example_sale
func Example_sale() {
	node := testnode.Start() // your program uses the address of a running ticketingd
	defer node.Kill()
	broker, err := client.Open(node.Addr)
	if err != nil {
		panic(err)
	}
	defer broker.Close()

	db, err := sql.Open("sqlite", ":memory:")
	if err != nil {
		panic(err)
	}
	defer db.Close()
	db.SetMaxOpenConns(1) // each connection would have a database of its own
	_, err = db.Exec(fence.SQLite.Schema() + "; CREATE TABLE orders (seat TEXT PRIMARY KEY, buyer TEXT)")
	if err != nil {
		panic(err)
	}

	for _, buyer := range []string{"Ada", "Bob"} {
		if err := sell(context.Background(), broker, db, "seat-12", buyer); err != nil {
			fmt.Println(buyer, "is refused:", err)
			continue
		}
		fmt.Println(buyer, "has bought seat-12")
	}

	// Output:
	// Ada has bought seat-12
	// Bob is refused: the seat is sold
}
