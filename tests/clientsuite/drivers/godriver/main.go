// Command godriver drives the Go reservation client with the protocol in ../../README.md.
package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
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
	{"wait_too_long", reservation.ErrWaitTooLong},
	{"timeout", errDeadline},
	{"unavailable", reservation.ErrUnavailable},
	{"conflict", reservation.ErrConflict},
	{"busy", reservation.ErrBusy},
	{"not_found", reservation.ErrNotFound},
	{"unknown_semaphore", reservation.ErrUnknownSemaphore},
	{"invalid", reservation.ErrInvalid},
	{"indeterminate", reservation.ErrIndeterminate},
}

type command struct {
	words   []string
	options map[string]string
}

func (c command) seconds(option string) time.Duration {
	return time.Duration(c.number(option)) * time.Second
}

func (c command) list(option string) []string { return splitKeys(c.options[option]) }

func splitKeys(list string) []string {
	return strings.FieldsFunc(list, func(r rune) bool { return r == ',' })
}

func (c command) keys() []string { return c.list("keys") }

func (c command) request() reservation.Request {
	req := reservation.Request{
		Keys: c.keys(), Semaphore: c.options["semaphore"], Lease: c.seconds("lease"), Idle: c.seconds("idle"), Claim: c.seconds("claim"),
		MaxWait: c.seconds("max_wait"), Pick: c.number("pick"), From: c.lists("from"),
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
	seatMap *reservation.SeatMap
	seats   []string // the keys of seatMap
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
	if e, ok := errors.AsType[*reservation.Error](err); ok {
		fields += fmt.Sprintf(" error_keys=%s error_reason=%s error_ended=%s", strings.Join(e.Keys, ","), e.Reason, e.Ended)
		fields += fmt.Sprintf(" error_retry_after=%.0f", e.RetryAfter.Seconds())
	}
	if name == "timeout" {
		fields += fmt.Sprint(" outage=", errors.Is(err, reservation.ErrIndeterminate))
	}
	fmt.Printf("done %s %s %q\n", name, fields, err)
}

func (d *driver) execute(c command) (fields string, err error) {
	ctx := context.Background()
	if deadline := max(c.seconds("deadline"), c.seconds("wait")); deadline > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, deadline)
		defer cancel()
	}
	if limit := c.seconds("cancel"); limit > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(ctx)
		defer cancel()
		defer time.AfterFunc(limit, cancel).Stop()
	}
	switch c.words[0] {
	case "open":
		d.client, err = reservation.New(c.words[1], reservation.Options{Token: os.Getenv("TICKETING_CLIENT_TOKEN"), RetryFor: c.seconds("retry")})
	case "admin":
		d.admin, err = reservation.NewAdmin(c.words[1], reservation.Options{Token: os.Getenv("TICKETING_ADMIN_TOKEN")})
	case "hold":
		err = d.client.Hold(ctx, c.request(), func(_ context.Context, r *reservation.Reservation) error { return d.block(c, r) })
	case "crowd":
		err = d.crowd(ctx, c)
	case "create", "pick", "get", "renew", "change", "end":
		err = d.reserve(ctx, c)
		if d.current != nil {
			fields = describeReservation(d.current)
		}
	case "lookup":
		var states map[string]reservation.KeyState
		states, err = d.client.Lookup(ctx, c.keys())
		fields = "keys=" + string(states[c.keys()[0]])
	case "map":
		d.makeMap(c)
	case "states":
		var states string
		states, err = d.seatMap.States(ctx)
		fields = "states=" + states
	case "retire":
		d.current.Retire()
	case "semaphore":
		var s reservation.Semaphore
		s, err = d.client.Semaphore(ctx, c.words[1])
		fields = describeSemaphore(s)
	default:
		err = d.control(ctx, c)
	}
	_, hasDeadline := ctx.Deadline()
	timedOut := hasDeadline && errors.Is(err, context.DeadlineExceeded) // an attempt that times out has this error too
	if timedOut || errors.Is(err, context.Canceled) {
		err = errors.Join(errDeadline, err)
	}
	return fields, err
}

// crowd runs concurrent holds with empty blocks.
func (d *driver) crowd(ctx context.Context, c command) error {
	size, err := strconv.Atoi(c.words[1])
	if err != nil {
		return err
	}
	results := make([]error, size)
	var holds sync.WaitGroup
	for i := range results {
		holds.Go(func() { // ends with its hold
			results[i] = d.client.Hold(ctx, c.request(), func(context.Context, *reservation.Reservation) error { return nil })
		})
	}
	holds.Wait()
	return cmp.Or(results...)
}

func describeReservation(r *reservation.Reservation) string {
	s := r.Status()
	return fmt.Sprintf("id=%s serial=%s token=%d keys=%s semaphore=%s expires_in_seconds=%f ",
		r.ID(), r.Serial(), r.Token(), strings.Join(r.Keys(), ","), r.Semaphore(), r.Remaining().Seconds()) +
		fmt.Sprintf("state=%s ahead=%d away_ahead=%d eta_seconds=%f poll_after_seconds=%f blocked=%s open_at=%s ended=%s",
			s.State, s.Ahead, s.AwayAhead, s.ETA.Seconds(), s.PollAfter.Seconds(), s.Blocked, s.OpenAt.Format(time.RFC3339), s.Ended)
}

func describeSemaphore(s reservation.Semaphore) string {
	return fmt.Sprintf("state=%s capacity=%d inside=%d waiting=%d away=%d reason=%s message=%s open_at=%s shuffle=%t braking=%t",
		s.State, s.Capacity, s.Inside, s.Waiting, s.Away, s.Reason, s.Message, s.OpenAt.Format(time.RFC3339), s.Shuffle, s.Braking)
}

func (d *driver) reserve(ctx context.Context, c command) (err error) {
	switch c.words[0] {
	case "create":
		d.current, err = d.client.Create(ctx, c.words[1], c.request())
		return err
	case "pick":
		d.current, err = d.seatMap.Pick(ctx, c.words[1], d.pickRequest(c))
		return err
	case "get":
		d.current, err = d.client.Get(ctx, c.words[1])
		return err
	case "renew":
		return d.current.Renew(ctx, c.seconds("lease"))
	case "change":
		return d.current.Change(ctx, c.keys())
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
		if message, ok := c.options["message"]; ok {
			controls.Message = &message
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

func (d *driver) block(c command, r *reservation.Reservation) error {
	if choice, ok := c.options["throw_if_lost"]; ok {
		r.FailIfLost(choice == "true")
	}
	for _, ending := range c.list("fences") {
		r.MarkFenced(false)
		if ending == "commit" {
			r.MarkFenced(true)
		}
	}
	fmt.Println("held", r.Token())
	if d.input.Scan() && d.input.Text() == "raise" {
		return errRaised
	}
	return nil
}
