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

var (
	errRaised   = errors.New("raised by the block")
	errDeadline = errors.New("the command's deadline passed")
)

var outcomes = []struct {
	name string
	err  error
}{
	{"raised", errRaised},
	{"lost", reservation.ErrLost},
	{"timeout", errDeadline},
	{"unavailable", reservation.ErrUnavailable},
	{"busy", reservation.ErrBusy},
	{"not_found", reservation.ErrNotFound},
	{"unknown_semaphore", reservation.ErrUnknownSemaphore},
	{"invalid", reservation.ErrInvalid},
	{"unsupported", errors.ErrUnsupported},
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
	input   *bufio.Scanner
	client  *reservation.Client
	admin   *reservation.Admin
	current *reservation.Reservation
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

func report(fields string, err error) {
	if err == nil {
		fmt.Println("done ok", fields)
		return
	}
	name := "error"
	for _, outcome := range outcomes {
		if errors.Is(err, outcome.err) {
			name = outcome.name
			break
		}
	}
	fmt.Printf("done %s %s %q\n", name, fields, err)
}

func (d *driver) execute(c command) (fields string, err error) {
	ctx := context.Background()
	if deadline := c.seconds("deadline"); deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, deadline)
		defer cancel()
	}
	switch c.words[0] {
	case "open":
		d.client, err = reservation.New(c.words[1], reservation.Options{Token: os.Getenv("TICKETING_CLIENT_TOKEN"), RetryFor: c.seconds("retry")})
	case "admin":
		d.admin, err = reservation.NewAdmin(c.words[1], reservation.Options{Token: os.Getenv("TICKETING_ADMIN_TOKEN")})
	case "hold":
		err = d.client.Hold(ctx, c.request(), d.block)
		_, hasDeadline := ctx.Deadline()
		if hasDeadline && errors.Is(err, context.DeadlineExceeded) { // an attempt that times out has this error too
			err = errors.Join(errDeadline, err)
		}
	case "create", "renew", "change", "end":
		err = d.reserve(ctx, c)
		if r := d.current; r != nil {
			fields = fmt.Sprintf("token=%d keys=%s semaphore=%s ended=%s", r.Token(), strings.Join(r.Keys(), ","), r.Semaphore(), r.Status().Ended)
		}
	case "semaphore":
		var s reservation.Semaphore
		s, err = d.client.Semaphore(ctx, c.words[1])
		fields = fmt.Sprintf("state=%s capacity=%d inside=%d waiting=%d reason=%s", s.State, s.Capacity, s.Inside, s.Waiting, s.Reason)
	default:
		err = d.control(ctx, c)
	}
	return fields, err
}

func (d *driver) reserve(ctx context.Context, c command) (err error) {
	switch c.words[0] {
	case "create":
		d.current, err = d.client.Create(ctx, c.words[1], c.request())
		return err
	case "renew":
		return d.current.Renew(ctx, 0)
	case "change":
		return d.current.Change(ctx, strings.Split(c.words[1], ","))
	}
	return d.current.End(ctx)
}

func (d *driver) control(ctx context.Context, c command) error {
	switch c.words[0] {
	case "set":
		controls := reservation.Controls{Rate: c.options["rate"]}
		if capacity, err := strconv.Atoi(c.options["capacity"]); err == nil {
			controls.Capacity = &capacity
		}
		return d.admin.SetSemaphore(ctx, c.words[1], controls)
	case "pause":
		return d.admin.PauseSemaphore(ctx, c.words[1])
	case "resume":
		return d.admin.ResumeSemaphore(ctx, c.words[1])
	case "close":
		return d.admin.CloseSemaphore(ctx, c.words[1], c.options["reason"])
	case "delete":
		return d.admin.DeleteSemaphore(ctx, c.words[1])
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
