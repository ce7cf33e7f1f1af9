package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/internal/pause"
)

// operatorRounds is into how many the length of a run is cut. Each round is a second then, in which the page asks for its list once: were
// it shorter, the median would be of rounds without.
const operatorRounds = 3

// salePairs is how many pairs a second a busy sale makes, and saleKeys how many keys they are of.
const (
	salePairs = 50_000
	saleKeys  = 100_000
)

var (
	replies = func(r load.Result) float64 { return r.RepliesPerSecond }
	cpu     = func(r load.Result) float64 { return r.ServerCPUPerOp }
	p99     = func(r load.Result) float64 { return r.AcquireP99 }

	pageRate = &definition{load: "64 × 16, dashboard without key map", figure: "replies/s"}
	pageCPU  = &definition{load: "64 × 16, dashboard without key map", figure: "server CPU per reply, µs", digits: 3}
	mapRate  = &definition{load: "64 × 16, dashboard", figure: "replies/s"}
	mapCPU   = &definition{load: "64 × 16, dashboard", figure: "server CPU per reply, µs", digits: 3}
	saleRate = &definition{load: "50,000 pairs/s on 100,000 keys, dashboard and audit log", figure: "replies/s"}
	saleCPU  = &definition{load: "50,000 pairs/s on 100,000 keys, dashboard and audit log", figure: "server CPU per reply, µs", digits: 3}
	allRate  = &definition{load: "64 × 16, dashboard and audit log", figure: "replies/s"}
	allCPU   = &definition{load: "64 × 16, dashboard and audit log", figure: "server CPU per reply, µs", digits: 3}
	lookedAt = &definition{load: "1 × 1, continuous scans of 1,000,000 keys", figure: "acquire p99, µs", digits: 1}
)

// sight is a load that a server is under once while nobody looks, and once while somebody does.
type sight struct {
	load    loadRun
	rounds  int          // of each run, an odd number: the middle one counts
	audit   bool         // those who look also have an audit written
	ballast load.Ballast // what is there besides
	eyes    []eye
	figures []figure
}

// figure is what is read off a result.
type figure struct {
	*definition
	value func(load.Result) float64
}

// arrivals is a load whose rate is given. What could not be sent makes the replies fewer, and that is the figure.
type arrivals struct{ load.Visits }

func (a arrivals) Run(t load.Target) (load.Result, error) {
	r, err := a.Visits.Run(t)
	if r.Unsent > 0 {
		r.Void = ""
	}
	return r, err
}

// eye is a request that is sent again so long after it has been answered.
type eye struct {
	path  string // with %d: the number of the request
	pause time.Duration
}

var (
	// page is all that the dashboard's page asks for while it is open: its figures, its lists once a second, and the map of all keys.
	lists   = []eye{{"/live", 0}, {"/keys?sort=waiters&limit=20", time.Second}, {"/keys?sort=oldest&limit=20", time.Second}}
	page    = append(lists[:len(lists):len(lists)], eye{"/watch", 0})
	staring = []eye{{"/keys?prefix=%d", 0}} // no answer serves two: each is a look at all keys
)

func (c *command) sights() []sight {
	sale, sole := c.ownKeys(64, 16), c.ownKeys(1, 1)
	sale.Rate, sale.Keys, sale.Wait = salePairs, saleKeys, 60
	many := load.Ballast{Keys: c.scale.ballastKeys, Waiters: c.scale.ballastWaiters, HotKeys: hotKeys, Conns: 64, KeyBytes: keyBytes}
	return []sight{
		{load: c.ownKeys(64, 16), rounds: 25, eyes: lists, figures: []figure{{pageRate, replies}, {pageCPU, cpu}}},
		{load: c.ownKeys(64, 16), rounds: 3, eyes: page, figures: []figure{{mapRate, replies}, {mapCPU, cpu}}},
		{load: arrivals{sale}, rounds: 3, audit: true, eyes: page, figures: []figure{{saleRate, replies}, {saleCPU, cpu}}},
		{load: c.ownKeys(64, 16), rounds: 1, audit: true, eyes: page, figures: []figure{{allRate, replies}, {allCPU, cpu}}},
		{load: sole, rounds: 1, ballast: many, eyes: staring, figures: []figure{{lookedAt, p99}}},
	}
}

// operator measures what it costs to look at a server, and to write down what it does.
func (c *command) operator(r *report, _ int) error {
	r.sides = [2]string{"with", "without"}
	for _, s := range c.inRounds(operatorRounds).sights() {
		if err := c.look(&s, r); err != nil {
			return err
		}
	}
	return nil
}

// look puts the load on a server that nobody looks at and on one that somebody does, in rounds: the same one, unless there is an audit.
func (c *command) look(s *sight, r *report) (err error) {
	env := []string{"MAX_TOTAL_WAITERS=65536", "MAX_WAITERS=16384", "MAX_KEYS=2000000"}
	plain, err := c.product(env...)
	if err != nil {
		return err
	}
	defer stopping(plain, &err)
	seen := plain
	if s.audit {
		dir, dirErr := os.MkdirTemp("", "ticketing-audit-")
		if dirErr != nil {
			return dirErr
		}
		defer os.RemoveAll(dir)
		if seen, err = c.product(append(env, "AUDIT_DIR="+dir)...); err != nil {
			return err
		}
		defer stopping(seen, &err)
	}
	if s.ballast.Conns > 0 {
		present, err := s.ballast.Hold(target(plain))
		if err != nil {
			return err
		}
		defer present.Close()
	}
	return r.middle(s.rounds, func(r *report, n int) error {
		results, err := alternate(n, func(side int) (load.Result, error) {
			if side == 0 {
				return c.underEyes(s, seen, r)
			}
			return c.attempt(target(plain), r.sides[side], s.load, r)
		})
		if err != nil {
			return err
		}
		for _, f := range s.figures {
			r.add(f.definition, f.value(results[0]), f.value(results[1]))
		}
		return nil
	})
}

func (c *command) underEyes(s *sight, p *daemon.Process, r *report) (load.Result, error) {
	ctx, closeAll := context.WithCancel(context.Background())
	var open sync.WaitGroup
	errs := make([]error, len(s.eyes))
	for i, e := range s.eyes {
		open.Go(func() { errs[i] = e.look(ctx, p.Admin) })
	}
	result, err := c.attempt(target(p), r.sides[0], s.load, r)
	closeAll()
	open.Wait()
	return result, errors.Join(append(errs, err)...)
}

// look asks until ctx ends, and reads what comes. That a server answers otherwise than with 200 is an error.
func (e eye) look(ctx context.Context, admin string) error {
	for n := 0; ctx.Err() == nil; n++ {
		path := strings.Replace(e.path, "%d", strconv.Itoa(n), 1)
		if err := read(ctx, "http://"+admin+path); err != nil && ctx.Err() == nil {
			return err
		}
		pause.For(e.pause, ctx.Done())
	}
	return nil
}

func read(ctx context.Context, url string) error {
	ask, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	answer, err := http.DefaultClient.Do(ask)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", url, answer.Status)
	}
	_, err = io.Copy(io.Discard, answer.Body)
	return err
}
