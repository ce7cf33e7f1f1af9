package client_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/internal/testkit/faulty"
)

// server is one that grants everything but the key "sold-out". A real one is started with: go run ./cmd/ticketingd
func server() *faulty.Server {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		panic(err)
	}
	s := faulty.Serve(l, "", func(faulty.Event) {})
	if err := s.Do("on acquire sold-out always: timeout"); err != nil {
		panic(err)
	}
	return s
}

func Example() {
	s := server()
	defer s.Close()

	broker, err := client.Open(s.Addr())
	if err != nil {
		fmt.Println(err)
		return
	}
	defer broker.Close()

	ctx := context.Background()
	ticket, err := broker.Acquire(ctx, "seat-12", client.Wait(5*time.Second), client.Work(2*time.Second))
	if err != nil {
		fmt.Println(err)
		return
	}
	fmt.Println("holding", ticket.Key(), "with token", ticket.Token())
	fmt.Println("released:", ticket.Release(ctx) == nil)
	// Output:
	// holding seat-12 with token 1
	// released: true
}

func ExampleBroker_Acquire_outcomes() {
	s := server()
	defer s.Close()
	broker, _ := client.Open(s.Addr())
	defer broker.Close()

	_, err := broker.Acquire(context.Background(), "sold-out", client.Wait(20*time.Second), client.Work(0))
	switch {
	case err == nil:
		fmt.Println("held")
	case errors.Is(err, client.ErrIndeterminate):
		fmt.Println("cannot be known: do not enter")
	case errors.Is(err, client.ErrTimeout):
		fmt.Println("certainly not held")
	}
	// Output: certainly not held
}

func ExampleTicket_Context() {
	s := server()
	defer s.Close()
	broker, _ := client.Open(s.Addr())
	defer broker.Close()

	ticket, err := broker.Acquire(context.Background(), "seat-12", client.Lease(2*time.Second), client.Work(time.Second))
	if err != nil {
		fmt.Println(err)
		return
	}
	defer ticket.Close()
	select {
	case <-ticket.Context().Done(): // the work has taken too long
		fmt.Println(context.Cause(ticket.Context()), "and still time to roll back:", ticket.Remaining() > 0)
	case <-time.After(5 * time.Second):
	}
}
