package main

import (
	"bufio"
	"context"
	"database/sql"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
	"github.com/ticketing-go/ticketing/bench/tables/internal/paper"
)

const (
	pings               = 200 // per measurement of the round trip
	databaseConnections = 400 // enough for all pools of all shops
	stopLimit           = 10 * time.Second
)

// stage is the databases, Redis and the shops.
type stage struct {
	programs       string // the directory of ticketingd and the Go shop
	postgresqlKind string // of scripts/database
	network        network
	roundTrips     atomic.Int64        // from the shops to the databases
	databases      map[string]*sql.DB  // by kind; these bypass the network
	locations      map[string]*url.URL // of the databases, by kind
	redis          redis.Conn          // through the network
	shops          map[string]*program // by language
	turns          int
	stops          []func()
}

// program is a process that reads standard input until it is to stop.
type program struct {
	input  io.Writer
	output *bufio.Reader
}

func (s *stage) stop() {
	for _, stop := range slices.Backward(s.stops) {
		stop()
	}
	s.network.close()
}

// start starts all but the nodes. The caller must call stop, also after an error.
func (s *stage) start(ctx context.Context, interpolate bool) error {
	var servers []string
	for _, kind := range databases {
		address, err := s.startDatabase(ctx, kind)
		if err != nil {
			return fmt.Errorf("starting %s: %w", kind, err)
		}
		servers = append(servers, address)
	}
	redisServer, err := launch.Redis(ctx, daemon.Options{Bin: "redis-server"})
	if err != nil {
		return err
	}
	s.stops = append(s.stops, redisServer.Kill)

	var routes []string
	for i, server := range append(servers, redisServer.Addr) {
		roundTrips := new(atomic.Int64)
		if i < len(databases) {
			roundTrips = &s.roundTrips
		}
		route, err := s.network.route(server, roundTrips)
		if err != nil {
			return err
		}
		routes = append(routes, route)
	}
	s.redis, err = redis.Dial("tcp", routes[2])
	if err != nil {
		return err
	}
	s.stops = append(s.stops, func() { _ = s.redis.Close() })
	return s.startShops(ctx, interpolate, routes)
}

// launch starts a program. If ctx ends first, the program and its children get SIGTERM.
func (s *stage) launch(ctx context.Context, command ...string) (*program, error) {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	cmd.SysProcAttr = daemon.DieWithUs()
	cmd.Cancel = func() error { return syscall.Kill(-cmd.Process.Pid, syscall.SIGTERM) }
	cmd.WaitDelay = stopLimit
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	s.stops = append(s.stops, func() {
		_ = input.Close()
		_ = cmd.Wait() // the program has reported its own failure
	})
	return &program{input, bufio.NewReader(output)}, nil
}

func (s *stage) startDatabase(ctx context.Context, kind string) (address string, err error) {
	served := kind
	if kind == job.PostgreSQL {
		served = s.postgresqlKind
	}
	server, err := s.launch(ctx, "env", fmt.Sprint("DATABASE_CONNECTIONS=", databaseConnections), "scripts/database", "start", served)
	if err != nil {
		return "", err
	}
	line, err := server.output.ReadString('\n')
	if err != nil {
		return "", err
	}
	location, err := url.Parse(strings.TrimSpace(line))
	if err != nil {
		return "", err
	}
	s.locations[kind] = location
	db, err := job.Open(kind, location.Host, false)
	if err != nil {
		return "", err
	}
	s.stops = append(s.stops, func() { _ = db.Close() })
	s.databases[kind] = db
	if err := createTables(ctx, db, kind); err != nil {
		return "", err
	}
	return location.Host, nil
}

// startShops takes the routes to the databases, and last that to Redis.
func (s *stage) startShops(ctx context.Context, interpolate bool, routes []string) error {
	for language, command := range map[string][]string{
		goShop:     append([]string{filepath.Join(s.programs, "shop"), fmt.Sprint("-interpolate=", interpolate)}, routes...),
		pythonShop: append([]string{"env", "PYTHONPATH=python/src", "python", "-B", "bench/tables/checkout/shop/buyer_process.py"}, routes[:len(databases)]...),
	} {
		shop, err := s.launch(ctx, command...)
		if err != nil {
			return err
		}
		s.shops[language] = shop
	}
	return nil
}

// calibrate sets the delay so that the whole round trip, with the relay's own time, is about as long as wanted.
func (s *stage) calibrate(wanted time.Duration) error {
	s.network.delay.Store(int64(wanted))
	measured, err := s.ping()
	overhead := measured - wanted
	s.network.delay.Store(int64(max(wanted-overhead, wanted/2)))
	return err
}

// ping returns the median time of a PING to Redis.
func (s *stage) ping() (time.Duration, error) {
	var times []float64
	for range pings {
		began := time.Now()
		if _, err := s.redis.Do("PING"); err != nil {
			return 0, err
		}
		times = append(times, float64(time.Since(began)))
	}
	return time.Duration(paper.Median(times)), nil
}

// play restocks the database, has a shop run a job, and checks what it has sold.
func (s *stage) play(ctx context.Context, shop *program, j job.Job, units int) (outcome, error) {
	db := s.databases[j.Database]
	if err := restock(ctx, db, units); err != nil {
		return outcome{}, err
	}
	s.turns++
	j.Show = fmt.Sprint("show", s.turns)
	o, err := s.observe(shop, j)
	if err != nil {
		return o, err
	}
	books, err := readBooks(ctx, db, units)
	if err != nil {
		return o, err
	}
	return o, books.audit(len(o.Orders), max(j.Seats, 1))
}

func (s *stage) observe(shop *program, j job.Job) (o outcome, err error) {
	s.roundTrips.Store(0)
	before, err := readSplit()
	if err != nil {
		return o, err
	}
	o.Report, err = shop.run(j)
	if err != nil {
		return o, err
	}
	after, err := readSplit()
	for p := range parts {
		o.cpu[p] = after[p] - before[p]
	}
	o.roundTrips = int(s.roundTrips.Load()) - len(o.Probes)
	return o, err
}

// run has a shop run a job.
func (p *program) run(j job.Job) (report job.Report, err error) {
	if err := json.NewEncoder(p.input).Encode(j); err != nil {
		return report, err
	}
	if err := json.NewDecoder(p.output).Decode(&report); err != nil {
		return report, fmt.Errorf("the shop has failed: %w", err)
	}
	return report, nil
}
