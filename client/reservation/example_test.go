package reservation_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func ExampleClient_Reserve() {
	client, err := reservation.New("127.0.0.1:5290", reservation.Options{})
	if err != nil {
		log.Fatal(err)
	}
	request := reservation.Request{Keys: []string{"seat-12", "seat-13"}, Lease: 15 * time.Minute}
	switch cart, err := client.Reserve(context.Background(), request); {
	case errors.Is(err, reservation.ErrUnavailable):
		fmt.Println("choose other seats")
	case err != nil:
		log.Fatal(err)
	default:
		fmt.Println("store in the session:", cart.ID(), cart.Serial())
	}
}

func ExampleClient_Hold() {
	client, err := reservation.New("127.0.0.1:5290", reservation.Options{})
	if err != nil {
		log.Fatal(err)
	}
	err = client.Hold(context.Background(), reservation.Request{Semaphore: "exports"}, func(ctx context.Context, permit *reservation.Reservation) error {
		fmt.Println("working under", permit.Keys())
		return ctx.Err() // ctx ends if the lease is lost
	})
	if err != nil {
		log.Fatal(err)
	}
}
