// Command godriver drives the Go reservation client with the protocol in ../../README.md.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/client/reservation"
)

var errRaised = errors.New("raised by the block")

var outcomes = []struct {
	name string
	err  error
}{
	{"raised", errRaised},
	{"lost", reservation.ErrLost},
	{"timeout", context.DeadlineExceeded},
	{"unavailable", reservation.ErrUnavailable},
	{"busy", reservation.ErrBusy},
	{"indeterminate", reservation.ErrIndeterminate},
}

type command struct {
	words   []string
	options map[string]string
}

func (c command) seconds(option string) time.Duration {
	n, _ := strconv.Atoi(c.options[option])
	return time.Duration(n) * time.Second
}

func (c command) request() reservation.Request {
	req := reservation.Request{Semaphore: c.options["semaphore"], Lease: c.seconds("lease")}
	if keys, ok := c.options["keys"]; ok {
		req.Keys = strings.Split(keys, ",")
	}
	if queue, ok := c.options["queue"]; ok {
		req.Queue = new(queue == "true")
	}
	return req
}

type driver struct {
	input  *bufio.Scanner
	client *reservation.Client
}

func main() {
	d := &driver{input: bufio.NewScanner(os.Stdin)}
	for d.input.Scan() {
		report(d.execute(parse(d.input.Text())))
	}
	if d.client != nil {
		d.client.Close()
	}
}

func parse(line string) command {
	c := command{words: strings.Split(line, " "), options: map[string]string{}}
	for _, word := range c.words[1:] {
		name, value, _ := strings.Cut(word, "=")
		c.options[name] = value
	}
	return c
}

func report(err error) {
	if err == nil {
		fmt.Println("done ok")
		return
	}
	name := "error"
	for _, outcome := range outcomes {
		if errors.Is(err, outcome.err) {
			name = outcome.name
			break
		}
	}
	fmt.Printf("done %s %q\n", name, err)
}

func (d *driver) execute(c command) (err error) {
	ctx := context.Background()
	if deadline := c.seconds("deadline"); deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, deadline)
		defer cancel()
	}
	switch c.words[0] {
	case "open":
		d.client, err = reservation.New(c.words[1], reservation.Options{Token: os.Getenv("TICKETING_CLIENT_TOKEN"), RetryFor: c.seconds("retry")})
		return err
	case "hold":
		return d.client.Hold(ctx, c.request(), d.block)
	}
	return fmt.Errorf("unknown command %q", c.words[0])
}

func (d *driver) block(_ context.Context, r *reservation.Reservation) error {
	fmt.Println("held", r.Token())
	if d.input.Scan() && d.input.Text() == "raise" {
		return errRaised
	}
	return nil
}
