package reservation_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/testnode"
	"github.com/ticketing-go/ticketing/client/reservation"
)

// A cart holds seats across web requests. To sell them, pass the cart to package fence. End it once
// the order has committed, and ignore a failure to end it. A resent checkout looks its order up
// first, so it does not need the cart.
//
//	go test -v -run Example_cart ./client/reservation
func Example_cart() {
	node := testnode.Start() // your program uses the HTTP_BIND address of a running ticketingd
	defer node.Kill()
	tickets, err := reservation.New(node.HTTP, reservation.Options{})
	if err != nil {
		panic(err)
	}
	defer tickets.Close()

	ctx := context.Background()
	cart, err := tickets.Reserve(ctx, reservation.Request{Keys: []string{"seat-12"}, Lease: 15 * time.Minute})
	if err != nil {
		panic(err)
	}
	id, serial := cart.ID(), cart.Serial() // store these in the buyer's session

	// In a later request, in any process, the buyer adds a seat.
	cart = tickets.Ref(id, serial)
	if err := cart.Change(ctx, []string{"seat-12", "seat-13"}); err != nil {
		panic(err)
	}
	fmt.Println("Ada holds", cart.Keys())

	request := reservation.Request{Keys: []string{"seat-13", "seat-14"}, Lease: 15 * time.Minute}
	_, err = tickets.Reserve(ctx, request)
	fmt.Println("Bob is refused:", errors.Is(err, reservation.ErrUnavailable))

	// Ada leaves without buying.
	if err := cart.End(ctx); err != nil {
		panic(err)
	}
	next, err := tickets.Reserve(ctx, request)
	if err != nil {
		panic(err)
	}
	fmt.Println("Bob holds", next.Keys())

	// Output:
	// Ada holds [seat-12 seat-13]
	// Bob is refused: true
	// Bob holds [seat-13 seat-14]
}
