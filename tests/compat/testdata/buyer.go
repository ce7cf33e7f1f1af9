// Command buyer uses a release's Go client. It keeps one cart throughout, and buys until its input ends. It prints the tokens of each
// purchase on a line, and fails at the first error.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	lease = 10 * time.Minute
	visit = 50 * time.Millisecond
)

func main() {
	if err := run(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context) error {
	client, err := reservation.New(os.Getenv("TICKETING_URL"), reservation.Options{Token: os.Getenv("TICKETING_CLIENT_TOKEN"), RetryFor: 2 * time.Minute})
	if err != nil {
		return err
	}
	defer client.Close()
	kept, err := client.Create(ctx, "kept-go", reservation.Request{Keys: []string{"box-go"}, Lease: lease})
	if err != nil {
		return err
	}
	token := kept.Token()

	input, inputEnded := context.WithCancel(ctx)
	go func() { // ends with the input
		_, _ = io.Copy(io.Discard, os.Stdin)
		inputEnded()
	}()
	for input.Err() == nil {
		err := client.Hold(ctx, reservation.Request{Semaphore: "door", Lease: lease}, func(ctx context.Context, permit *reservation.Reservation) error {
			return buy(ctx, client, permit)
		})
		if err != nil {
			return err
		}
	}
	if err := kept.Renew(ctx, 0); err != nil {
		return err
	}
	if kept.Token() != token {
		return errors.New("the kept cart has another token")
	}
	return kept.End(ctx)
}

func buy(ctx context.Context, client *reservation.Client, permit *reservation.Reservation) error {
	request := reservation.Request{Keys: []string{"seat-1", "seat-2"}, Queue: new(true), Lease: lease}
	return client.Hold(ctx, request, func(ctx context.Context, cart *reservation.Reservation) error {
		time.Sleep(visit)
		fmt.Println(permit.Token(), cart.Token())
		return cart.Renew(ctx, 0)
	})
}
