package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"sync"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/internal/visitor"
)

const (
	// crowdConns is enough for a closed loop to fill the gate's batches, which leave every 10 ms.
	crowdConns   = 1024
	gateAdmitted = 1000
	gateRounds   = 3
	// gatePage is protected, so that each request is tried against the whole open list.
	gatePage = "/club/gig/checkout/questions/"
)

var (
	gateForwards = &definition{load: "admitted buyers, 64 connections", figure: "requests/s", reference: "bare httputil.ReverseProxy"}
	gatePolls    = &definition{load: "waiting buyers, 1,024 connections", figure: "polls/s", reference: "constant net/http handler"}
	gateFewPolls = &definition{load: "waiting buyers, 64 connections", figure: "polls/s", reference: "constant net/http handler"}
)

// gateLoad is one side of a row: requests with rotating cookies, and the status that each must get.
type gateLoad struct {
	addr, method, path string
	status             int
	cookies            []string
}

// at returns the same requests for a baseline that leads to the constant handler.
func (l gateLoad) at(addr string) gateLoad {
	l.addr, l.status = addr, http.StatusAccepted
	return l
}

// gate measures `ticketing gate` with the pretix preset and a standalone node. The shop is the constant handler.
// With --old, the baseline is the gate of the `ticketing` beside that server.
func (c *command) gate(r *report, _ int) error {
	constant, err := c.startCeiling("-http")
	if err != nil {
		return err
	}
	defer constant.Kill()
	return c.withGate(c.cli, c.server, constant.Addr, func(admitted, waiting gateLoad) error {
		if c.old != "" {
			return c.gateAgainstOld(r, admitted, waiting, constant.Addr)
		}
		proxy, err := c.startCeiling("-proxy", constant.Addr)
		if err != nil {
			return err
		}
		defer proxy.Kill()
		if err := c.compareLoads(r, gateForwards, pollConns, admitted, admitted.at(proxy.Addr)); err != nil {
			return err
		}
		if err := c.compareLoads(r, gatePolls, crowdConns, waiting, waiting.at(constant.Addr)); err != nil {
			return err
		}
		return c.compareLoads(r, gateFewPolls, pollConns, waiting, waiting.at(constant.Addr))
	})
}

func (c *command) gateAgainstOld(r *report, admitted, waiting gateLoad, shop string) error {
	return c.withGate(cliBeside(c.old), c.old, shop, func(oldAdmitted, oldWaiting gateLoad) error {
		if err := c.compareLoads(r, gateForwards, pollConns, admitted, oldAdmitted); err != nil {
			return err
		}
		return c.compareLoads(r, gatePolls, crowdConns, waiting, oldWaiting)
	})
}

func (c *command) startCeiling(args ...string) (*daemon.Process, error) {
	return launch.Server(context.Background(), func(port int) (daemon.Options, error) {
		return daemon.Options{Bin: c.ceiling, Args: append(args, "-bind", daemon.Loopback(port))}, nil
	})
}

// startGate starts a gate with the pretix preset for the sale's semaphore.
func (s *sale) startGate(cli, shop string, flags ...string) (*daemon.Process, error) {
	args := []string{"--metrics", daemon.Loopback(0), "--shop", shop, "--preset", "pretix", "--ticketing", s.leader.HTTP}
	return launch.Gate(context.Background(), daemon.Options{
		Bin:  cli,
		Args: append(args, flags...),
		Env:  []string{"TICKETING_GATE_SECRET=" + token, "TICKETING_CLIENT_TOKEN=" + s.Token},
	})
}

// cliBeside returns the program `ticketing` in the directory of a server.
func cliBeside(server string) string { return filepath.Join(filepath.Dir(server), "ticketing") }

// withGate runs a gate and its server, fills the room and the queue, and passes the loads of both kinds of buyer to measure.
func (c *command) withGate(cli, server, shop string, measure func(admitted, waiting gateLoad) error) error {
	return withSaleOf(server, 1, func(s *sale) error {
		if err := s.control(http.MethodPatch, "door", fmt.Sprintf(`{"capacity":%d}`, gateAdmitted)); err != nil {
			return err
		}
		gate, err := s.startGate(cli, shop)
		if err != nil {
			return err
		}
		defer gate.Kill()
		admitted := gateLoad{addr: gate.Addr, method: http.MethodGet, path: gatePage, status: http.StatusAccepted}
		admitted.cookies, err = joinGate(gate.Addr, gateAdmitted, "admitted")
		if err != nil {
			return err
		}
		waiting := gateLoad{addr: gate.Addr, method: http.MethodPost, path: "/.gate/poll", status: http.StatusOK}
		waiting.cookies, err = joinGate(gate.Addr, c.scale.pollers, "waiting")
		if err != nil {
			return err
		}
		if err := measure(admitted, waiting); err != nil {
			return err
		}
		return checkEveryPollServed(gate)
	})
}

// compareLoads adds a row from rounds in which the two sides alternate.
func (c *command) compareLoads(r *report, row *definition, conns int, sides ...gateLoad) error {
	rounds := min(gateRounds, c.scale.rounds)
	round := c.inRounds(rounds).scale
	return r.middle(rounds, func(r *report, n int) error {
		rates, err := alternate(n, func(side int) (float64, error) { return sides[side].rate(conns, round) })
		if err != nil {
			return err
		}
		r.add(row, rates[0], rates[1])
		return nil
	})
}

// rate returns the responses per second.
func (l gateLoad) rate(conns int, round scale) (float64, error) {
	h := &load.HTTP{
		Status:  l.status,
		Request: func(int) (string, string, string) { return l.method, l.path, "" },
		Cookie:  func(n int) string { return l.cookies[n%len(l.cookies)] },
	}
	talk, err := h.Connect(load.Target{Addr: l.addr}, conns)
	if err != nil {
		return 0, err
	}
	result, err := talk.Run(nil, round.warm, round.measure)
	if err := errors.Join(err, talk.Close()); err != nil {
		return 0, err
	}
	return result.GrantsPerSecond, nil
}

// checkEveryPollServed is needed because a poll also gets 200 when it reports an outage.
func checkEveryPollServed(gate *daemon.Process) error {
	metrics, err := gate.Metrics()
	if err != nil {
		return err
	}
	failed, err := metrics.Get("ticketing_gate_server_errors_total")
	if failed > 0 {
		return fmt.Errorf("%.0f joins or polls did not reach the server: %s", failed, gate.Log())
	}
	return err
}

// joinGate returns the cookies of count new buyers, each of whom must reach the state.
func joinGate(addr string, count int, state string) ([]string, error) {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: pollConns}}
	defer client.CloseIdleConnections()
	cookies, errs := make([]string, count), make([]error, pollConns)
	var buyers sync.WaitGroup
	for first := range pollConns {
		buyers.Go(func() { // ends with its share
			for i := first; i < count && errs[first] == nil; i += pollConns {
				cookies[i], errs[first] = joinOnce(client, addr, state)
			}
		})
	}
	buyers.Wait()
	return cookies, errors.Join(errs...)
}

func joinOnce(client *http.Client, addr, state string) (cookie string, err error) {
	request, err := http.NewRequest(http.MethodGet, "http://"+addr+gatePage, http.NoBody)
	if err != nil {
		return "", err
	}
	browser := visitor.Browser{Client: client}
	response, admitted, err := browser.Join(request)
	if err != nil {
		return "", err
	}
	got := response.Place().State
	if admitted {
		got = "admitted"
	}
	if got != state {
		return "", fmt.Errorf("a new buyer got status %d and the state %q, want %q", response.Status, got, state)
	}
	return browser.Cookie, nil
}
