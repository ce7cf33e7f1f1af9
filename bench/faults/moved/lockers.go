package main

import (
	"bufio"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os/exec"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/client"
	"github.com/ticketing-go/ticketing/client/reservation"
)

// lease outlasts the drill, so that only a fault can end a hold.
const lease = 250 * time.Second

// locker is one client library. Its calls do not overlap.
type locker interface {
	// acquire returns the fencing token, and the call that releases it. That fails with client.ErrNotHeld if the key was not held.
	acquire(key string) (token uint64, release func() error, err error)
	close()
}

type goLocker struct{ broker *client.Broker }

func openGo(addrs, token string, follow bool, log io.Writer) (locker, error) {
	broker, err := client.Open(addrs, client.Token(token), client.FollowLeader(follow), client.Logger(slog.New(slog.NewTextHandler(log, nil))))
	return goLocker{broker}, err
}

func (g goLocker) acquire(key string) (uint64, func() error, error) {
	ticket, err := g.broker.Acquire(context.Background(), key, client.Wait(patience), client.Lease(lease), client.Work(0))
	if err != nil {
		return 0, nil, err
	}
	return ticket.Token(), func() error { return ticket.Release(context.Background()) }, nil
}

func (g goLocker) close() { _ = g.broker.Close() } // a key that stays held has failed the drill already

type httpLocker struct{ client *reservation.Client }

func openHTTP(addrs, token string) (locker, error) {
	c, err := reservation.New(addrs, reservation.Options{Token: token, RetryFor: patience})
	return httpLocker{c}, err
}

func (h httpLocker) acquire(key string) (uint64, func() error, error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	r, err := h.client.Reserve(ctx, reservation.Request{Keys: []string{key}, Lease: lease, Queue: new(true)})
	if err == nil {
		err = r.Wait(ctx, nil)
	}
	if err != nil {
		return 0, nil, err
	}
	release := func() error { // End succeeds for a reservation that is gone, and Renew does not
		return errors.Join(r.Renew(context.Background(), lease), r.End(context.Background()))
	}
	return r.Token(), release, nil
}

func (h httpLocker) close() { h.client.Close() }

//go:embed locker.rb
var rubyProgram string

type rubyLocker struct {
	cmd     *exec.Cmd
	orders  io.Writer
	answers *bufio.Scanner
}

func openRuby(addrs, token string, follow bool, log io.Writer) (locker, error) {
	cmd := exec.Command("ruby", "-Iruby/lib", "-e", rubyProgram, addrs, strconv.FormatBool(follow))
	cmd.Env = append(cmd.Environ(), "TICKETING_CLIENT_TOKEN="+token)
	cmd.Stderr, cmd.SysProcAttr = log, daemon.DieWithUs()
	orders, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	answers, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return rubyLocker{cmd, orders, bufio.NewScanner(answers)}, cmd.Start()
}

// ask returns the program's answer, which is empty if it has ended.
func (r rubyLocker) ask(words ...any) string {
	_, _ = fmt.Fprintln(r.orders, words...) // then no answer comes either
	r.answers.Scan()
	return r.answers.Text()
}

func (r rubyLocker) acquire(key string) (uint64, func() error, error) {
	answer := r.ask("acquire", key, patience.Seconds(), lease.Seconds())
	token, err := strconv.ParseUint(answer, 10, 64)
	if err != nil {
		return 0, nil, fmt.Errorf("acquire: %q", answer)
	}
	release := func() error {
		switch answer := r.ask("release", key); answer {
		case "released":
			return nil
		case "not_held":
			return client.ErrNotHeld
		case "Ticketing::ReleaseUnconfirmed":
			return client.ErrReleaseUnconfirmed
		default:
			return fmt.Errorf("release: %q", answer)
		}
	}
	return token, release, nil
}

func (r rubyLocker) close() {
	_ = r.cmd.Process.Kill() // it may have ended
	_ = r.cmd.Wait()         // reports the kill
}
