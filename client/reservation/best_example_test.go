package reservation_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/testnode"
	"github.com/ticketing-go/ticketing/client/reservation"
)

// A shop keeps one map of its hall, and lets the server choose each buyer's seats.
func ExampleSeatMap_Pick() {
	node := testnode.Start() // your program uses the HTTP_BIND address of a running ticketingd
	defer node.Kill()
	tickets, err := reservation.New(node.HTTP, reservation.Options{})
	if err != nil {
		panic(err)
	}
	defer tickets.Close()

	rows := [][]string{{"A1", "A2", "A3", "A4"}, {"B1", "B2", "B3", "B4"}} // best first
	hall := tickets.SeatMap(slices.Concat(rows...))
	sold := []string{"A2"} // your program reads these from its database
	pair := reservation.PickRequest{
		Count: 2,
		Rows:  rows,
		Sold:  func(context.Context) ([]string, error) { return sold, nil },
		Lease: 10 * time.Minute,
	}

	ctx := context.Background()
	cart, err := hall.Pick(ctx, "cart-ada", pair)
	if err != nil {
		panic(err)
	}
	fmt.Println("Ada holds", cart.Keys())

	// Ada pays. Your program checks in a fenced transaction that the seats are unsold, and records them.
	sold = append(sold, cart.Keys()...)
	cart.Retire()

	for range 2 { // Bob clicks twice.
		cart, err = hall.Pick(ctx, "cart-bob", pair)
		if err != nil {
			panic(err)
		}
		fmt.Println("Bob holds", cart.Keys())
	}

	three := pair
	three.Count = 3
	_, err = hall.Pick(ctx, "cart-eve", three)
	fmt.Println("Eve is refused:", errors.Is(err, reservation.ErrUnavailable))

	// Output:
	// Ada holds [A3 A4]
	// Bob holds [B1 B2]
	// Bob holds [B1 B2]
	// Eve is refused: true
}
