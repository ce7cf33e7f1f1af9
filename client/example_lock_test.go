package client_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/testnode"
	"github.com/ticketing-go/ticketing/client"
)

// A key has one holder at a time, and each holder gets a higher fencing token.
//
//	go test -v -run Example_lock ./client
func Example_lock() {
	node := testnode.Start() // your program uses the address of a running ticketingd
	defer node.Kill()
	broker, err := client.Open(node.Addr)
	if err != nil {
		panic(err)
	}
	defer broker.Close()

	ctx := context.Background()
	work := client.Work(2 * time.Second) // how much of the lease must be left at the grant
	first, err := broker.Acquire(ctx, "seat-12", work)
	if err != nil {
		panic(err)
	}
	fmt.Println("the first holder has token", first.Token())

	_, err = broker.Acquire(ctx, "seat-12", work, client.Wait(0)) // tries once
	fmt.Println("the key is taken:", errors.Is(err, client.ErrTimeout))

	first.Close() // releases in the background
	second, err := broker.Acquire(ctx, "seat-12", work, client.Wait(time.Minute))
	if err != nil {
		panic(err)
	}
	defer second.Close()
	fmt.Println("the second holder has token", second.Token())

	// Output:
	// the first holder has token 1
	// the key is taken: true
	// the second holder has token 2
}
