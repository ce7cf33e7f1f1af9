package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/bench/load"
)

const (
	pollConns  = 64
	waitFields = `"semaphore":"door","idle_seconds":3600`
	waitTerms  = "{" + waitFields + "}"
	maxWaiting = 16_000_000
	patience   = 5 * time.Minute // for each step of a scenario
)

var (
	leaderPolls     = &definition{load: "3 nodes, 64 connections to the leader", figure: "polls/s", reference: "constant net/http handler"}
	followerPolls   = &definition{load: "3 nodes, 64 connections to a follower", figure: "polls/s", reference: "constant net/http handler"}
	closeTime       = &definition{load: "10,000 parked polls, nginx and a follower", figure: "`close` sent → last 410 read, ms", absolute: true}
	parkedElections = &definition{load: closeTime.load, figure: "elections", absolute: true}
	parkedMemory    = &definition{load: closeTime.load, figure: "peak RSS per node, MiB", absolute: true}
)

// sale is a cluster or a standalone node with a semaphore, door, that has no permits yet.
type sale struct {
	*fleet.Fleet
	leader, follower *fleet.Node
	term             uint64 // of leader
}

func (c *command) withSale(measure func(*sale) error) error {
	return withSaleOf(c.server, members, measure)
}

func withSaleOf(bin string, nodes int, measure func(*sale) error, settings ...string) error {
	return withSaleIn(fleet.Options{Bin: bin, Nodes: nodes, Env: settings}, measure)
}

// withSaleIn is withSaleOf for any fleet. It sets the directory, the HTTP API and the admin token.
func withSaleIn(o fleet.Options, measure func(*sale) error) error {
	o.HTTP, o.Env = true, append(o.Env, "ADMIN_TOKEN="+token)
	return withStarted(o, func(f *fleet.Fleet) error {
		s := &sale{Fleet: f, leader: f.Nodes[0]}
		if o.Nodes > 1 {
			if _, err := s.elections(); err != nil {
				return err
			}
		}
		if err := s.control(http.MethodPatch, "door", `{"capacity":0}`); err != nil {
			return err
		}
		return measure(s)
	})
}

// roomFor returns the setting that admits count waiters.
func roomFor(count int) string { return fmt.Sprint("MAX_RESERVATIONS=", count) }

// retry calls try until it succeeds, for at most formTimeout.
func retry(try func() error) error {
	deadline := time.Now().Add(formTimeout)
	for {
		err := try()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(5 * time.Millisecond)
	}
}

// elections finds the current leader, and returns the number of terms since the previous call.
func (s *sale) elections() (float64, error) {
	before := s.term
	err := retry(func() (err error) {
		s.leader = s.Leader()
		if s.leader == nil {
			return errNoLeader
		}
		s.follower = s.Nodes[(s.leader.Slot+1)%members]
		s.term, err = s.leader.Term()
		return err
	})
	return float64(s.term - before), err
}

func (s *sale) control(method, path, body string) error {
	return retry(func() error {
		_, err := s.leader.Semaphore(method, path, body)
		return err
	})
}

func (s *sale) target(addr string) load.Target {
	return load.Target{Addr: addr, Token: []byte(s.Token)}
}

// buyerPath gives each buyer an ID as long as a UUID.
func buyerPath(n int) string { return fmt.Sprintf("/v1/reservations/%036d", n) }

// enqueue creates the waiting reservations of buyers 0 to count-1.
func (s *sale) enqueue(count int) error {
	h := creations(0, false)
	h.Count = count
	return s.create(h, 4*pollConns, patience)
}

// httpAPI measures polls against a handler that returns constant JSON, and the fan-out of close.
func (c *command) httpAPI(r *report, _ int) error {
	if err := c.withSale(func(s *sale) error { return c.polls(r, s) }); err != nil {
		return err
	}
	return c.withSale(func(s *sale) error { return c.parkedPolls(r, s) })
}

func (c *command) polls(r *report, s *sale) error {
	baseline, err := c.startCeiling("-http")
	if err != nil {
		return err
	}
	defer baseline.Kill()
	if err := s.enqueue(c.scale.pollers); err != nil {
		return err
	}
	round := c.inRounds(c.scale.rounds).scale
	return r.middle(c.scale.rounds, func(r *report, n int) error {
		sides := []string{baseline.Addr, s.leader.HTTP, s.follower.HTTP}
		var rates [3]float64
		for i := range sides {
			side := (i + n) % len(sides)
			h := &load.HTTP{Status: http.StatusAccepted, Request: func(n int) (string, string, string) {
				return http.MethodPost, buyerPath(n%c.scale.pollers) + "/wait", ""
			}}
			polled, err := s.saturate(sides[side], h, round)
			if err != nil {
				return err
			}
			rates[side] = polled.perSecond
		}
		r.add(leaderPolls, rates[1], rates[0])
		r.add(followerPolls, rates[2], rates[0])
		return nil
	})
}

// parkedPolls fails unless every poll stays parked until close, and is then answered with 410.
func (c *command) parkedPolls(r *report, s *sale) (err error) {
	proxy, err := launch.Server(context.Background(), s.nginx)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, proxy.Stop()) }()
	count := c.scale.pollers
	h := &load.HTTP{Status: http.StatusGone, Count: count, Request: func(n int) (string, string, string) {
		return http.MethodPut, buyerPath(n) + "?wait=30", waitTerms
	}}
	talk, err := h.Connect(s.target(proxy.Addr), count)
	if err != nil {
		return err
	}
	defer func() { _ = talk.Close() }()
	allParked := func(int) bool {
		door, _ := s.leader.Semaphore(http.MethodGet, "door", "") // polled again after an error
		return door.Waiting == count
	}
	if err := h.Advance(patience, allParked); err != nil {
		return err
	}
	time.Sleep(c.scale.measure)
	sent := time.Now()
	if err := s.control(http.MethodPost, "door/close", `{"reason":"sold out"}`); err != nil {
		return err
	}
	if err := h.Advance(patience, func(answered int) bool { return answered == count }); err != nil {
		return err
	}
	r.add(closeTime, float64(time.Since(sent).Milliseconds()), 0)
	elections, err := s.elections()
	r.add(parkedElections, elections, 0)
	memory, unread := s.peakMiB()
	r.add(parkedMemory, memory, 0)
	return errors.Join(err, unread)
}

// nginxConfig has two workers because each proxied poll takes two descriptors.
const nginxConfig = `daemon off; pid nginx.pid; worker_processes 2; worker_rlimit_nofile 16384;
events { worker_connections 16000; }
http {
	access_log off;
	client_body_temp_path tmp; proxy_temp_path tmp; fastcgi_temp_path tmp; uwsgi_temp_path tmp; scgi_temp_path tmp;
	upstream ticketing { server %s; keepalive 8192; }
	server {
		listen %s reuseport backlog=4096;
		location / { proxy_pass http://ticketing; proxy_http_version 1.1; proxy_set_header Connection ""; }
	}
}`

// nginx describes a proxy in front of the follower.
func (s *sale) nginx(port int) (daemon.Options, error) {
	bin, err := exec.LookPath("nginx")
	if err != nil {
		bin = "/usr/sbin/nginx" // not on the PATH of ordinary users
	}
	config := filepath.Join(s.Dir, "nginx.conf")
	return daemon.Options{Bin: bin, Args: []string{"-p", s.Dir, "-c", config, "-e", "stderr"}},
		os.WriteFile(config, fmt.Appendf(nil, nginxConfig, s.follower.HTTP, daemon.Loopback(port)), 0o600)
}
