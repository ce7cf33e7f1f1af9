package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
)

const (
	gatePlace = "gate: written by scripts/bench"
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

// gate measures `ticketing gate` with the pretix preset and a standalone node. The shop is the constant handler.
func (c *command) gate(r *report, _ int) error {
	return withSaleOf(c.server, 1, func(s *sale) error {
		cli, err := daemon.Build(context.Background(), daemon.CLI, s.Dir)
		if err != nil {
			return err
		}
		constant, err := c.startCeiling("-http")
		if err != nil {
			return err
		}
		defer constant.Kill()
		proxy, err := c.startCeiling("-proxy", constant.Addr)
		if err != nil {
			return err
		}
		defer proxy.Kill()
		if err := s.control(http.MethodPatch, "door", fmt.Sprintf(`{"capacity":%d}`, gateAdmitted)); err != nil {
			return err
		}
		gate, err := startGate(cli, s, constant.Addr)
		if err != nil {
			return err
		}
		defer gate.Kill()
		return c.measureGate(r, gate, proxy.Addr, constant.Addr)
	})
}

func (c *command) startCeiling(args ...string) (*daemon.Process, error) {
	return startListener(func(addr string) (daemon.Options, error) {
		return daemon.Options{Bin: c.ceiling, Args: append(args, "-bind", addr)}, nil
	})
}

func startGate(cli string, s *sale, shop string) (*daemon.Process, error) {
	ports, err := daemon.FreePorts(1)
	if err != nil {
		return nil, err
	}
	metrics := daemon.Loopback(ports[0].Admin)
	gate, err := startListener(func(addr string) (daemon.Options, error) {
		return daemon.Options{
			Bin:  cli,
			Args: []string{"gate", "--listen", addr, "--metrics", metrics, "--shop", shop, "--preset", "pretix", "--ticketing", s.leader.HTTP},
			Env:  []string{"TICKETING_GATE_SECRET=" + token, "TICKETING_CLIENT_TOKEN=" + s.Token},
		}, nil
	})
	if err == nil {
		gate.Admin = metrics
	}
	return gate, err
}

func (c *command) measureGate(r *report, gate *daemon.Process, proxy, constant string) error {
	admitted, err := joinGate(gate.Addr, gateAdmitted)
	if err != nil {
		return err
	}
	waiting, err := joinGate(gate.Addr, c.scale.pollers)
	if err != nil {
		return err
	}
	rounds := min(gateRounds, c.scale.rounds)
	round := c.inRounds(rounds).scale
	for _, row := range []struct {
		*definition
		baseline, method, path string
		status, conns          int
		cookies                []string
	}{
		{gateForwards, proxy, http.MethodGet, gatePage, http.StatusAccepted, pollConns, admitted},
		{gatePolls, constant, http.MethodPost, "/.gate/poll", http.StatusOK, crowdConns, waiting},
		{gateFewPolls, constant, http.MethodPost, "/.gate/poll", http.StatusOK, pollConns, waiting},
	} {
		addrs, statuses := [2]string{gate.Addr, row.baseline}, [2]int{row.status, http.StatusAccepted}
		err := r.middle(rounds, func(r *report, n int) error {
			var rates [2]float64
			for i := range rates {
				side := (i + n) % len(rates)
				h := &load.HTTP{
					Status:  statuses[side],
					Request: func(int) (string, string, string) { return row.method, row.path, "" },
					Cookie:  func(n int) string { return row.cookies[n%len(row.cookies)] },
				}
				talk, err := h.Connect(load.Target{Addr: addrs[side]}, row.conns)
				if err != nil {
					return err
				}
				result, err := talk.Run(nil, round.warm, round.measure)
				if err := errors.Join(err, talk.Close()); err != nil {
					return err
				}
				rates[side] = result.GrantsPerSecond
			}
			r.add(row.definition, rates[0], rates[1])
			return nil
		})
		if err != nil {
			return err
		}
	}
	return checkEveryPollServed(gate)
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

// joinGate returns the cookies of count new buyers, each of whom has a permit or a place.
func joinGate(addr string, count int) ([]string, error) {
	transport := &http.Transport{MaxIdleConnsPerHost: pollConns}
	defer transport.CloseIdleConnections()
	cookies, errs := make([]string, count), make([]error, pollConns)
	var buyers sync.WaitGroup
	for first := range pollConns {
		buyers.Go(func() { // ends with its share
			for i := first; i < count && errs[first] == nil; i += pollConns {
				cookies[i], errs[first] = nextCookie(transport, addr, "")
				if errs[first] == nil {
					cookies[i], errs[first] = nextCookie(transport, addr, cookies[i])
				}
			}
		})
	}
	buyers.Wait()
	return cookies, errors.Join(errs...)
}

// nextCookie loads a page, and returns the cookie that the gate sets.
func nextCookie(transport http.RoundTripper, addr, cookie string) (string, error) {
	request, err := http.NewRequest(http.MethodGet, "http://"+addr+gatePage, http.NoBody)
	if err != nil {
		return "", err
	}
	request.Header = http.Header{"Sec-Fetch-Mode": {"navigate"}, "Cookie": {cookie}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	set := response.Cookies()
	if len(set) == 0 {
		return "", fmt.Errorf("the gate set no cookie: %s %v", response.Status, response.Header)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return set[0].Name + "=" + set[0].Value, err
}
