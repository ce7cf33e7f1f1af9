package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

const (
	holdWaiters = 50
	holdRows    = 2
	holdLease   = 10 * time.Second
	holdWork    = 250 * time.Millisecond
)

// placeCounter is a transport that counts the reservations that have waited. A hold that loses its
// place queues again under a new ID.
type placeCounter struct {
	*http.Transport

	mu     sync.Mutex
	places map[string]bool
}

// RoundTrip implements http.RoundTripper.
func (c *placeCounter) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := c.Transport.RoundTrip(request)
	if err == nil && request.Method == http.MethodPut && response.StatusCode/100 == 2 {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.places[request.URL.Path] = true
	}
	return response, err
}

func (c *placeCounter) count() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.places)
}

// holds reads a client token from standard input, and prints "running" once its holds wait behind
// a cart. When the input ends, it ends the cart. It fails unless all are served from their places.
func holds(args []string) error {
	flags := flag.NewFlagSet("holds", flag.ExitOnError)
	addresses := flags.String("addresses", "", "the addresses of the HTTP API, separated by commas")
	silence := flags.Duration("silence", 0, "each waiter's claim time and idle time; 0 selects those of a hold")
	if err := flags.Parse(args); err != nil {
		return err
	}
	var token string
	if _, err := fmt.Scanln(&token); err != nil {
		return fmt.Errorf("reading the client token: %w", err)
	}
	counter := &placeCounter{Transport: &http.Transport{MaxIdleConnsPerHost: holdWaiters}, places: map[string]bool{}}
	client, err := reservation.New(*addresses, reservation.Options{Token: token, Transport: counter, RetryFor: patience})
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 2*patience)
	defer cancel()

	var rows []string
	for range holdRows {
		rows = append(rows, "row-"+reservation.NewID())
	}
	cart, err := client.Reserve(ctx, reservation.Request{Keys: rows, Lease: 2 * patience})
	if err != nil {
		return err
	}
	var waiters sync.WaitGroup
	failures := make([]error, holdWaiters)
	for i := range holdWaiters {
		request := reservation.Request{
			Keys: []string{rows[i%holdRows]}, Queue: new(true), Lease: max(holdLease, *silence), Claim: *silence, Idle: *silence,
		}
		// Ends with the hold, or with ctx.
		waiters.Go(func() { failures[i] = client.Hold(ctx, request, work) })
	}

	const places = 1 + holdWaiters
	err = await(func() error {
		if counter.count() < places {
			return errors.New("the holds have not queued")
		}
		return nil
	})
	if err != nil {
		return err
	}
	fmt.Println("running")
	_, _ = io.Copy(io.Discard, os.Stdin)

	if err := cart.End(ctx); err != nil {
		return err
	}
	waiters.Wait()
	if lost := counter.count() - places; lost > 0 {
		failures = append(failures, fmt.Errorf("%d places were lost among %d waiters", lost, holdWaiters))
	}
	return errors.Join(failures...)
}

func work(context.Context, *reservation.Reservation) error {
	time.Sleep(holdWork)
	return nil
}
