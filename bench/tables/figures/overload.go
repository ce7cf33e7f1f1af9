package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
	"github.com/ticketing-go/ticketing/bench/load/crowd"
	"github.com/ticketing-go/ticketing/internal/visitor"
)

const (
	// A gate gets 1/shrink of two cores and of its connections, so that one machine can overload it
	// while the proxy and the generator keep up.
	shrink          = 64
	gateShare       = 2.0 / shrink
	gateConnections = 16_384 / shrink

	overloadFactor = 5 // times the capacity of the crowd's gates
	admitEvery     = 2 * time.Second
	payingBuyers   = 10 // who are inside before the rush
	payingRate     = 10 // requests per second of those buyers and a webhook
	webhookPath    = "/webhook"
	// rushPatience is how long a newcomer, a buyer inside or a webhook waits for a response.
	rushPatience = 10 * time.Second

	// capacityWorkers newcomers at a time keep the gates busy, and stay within the proxy's bounds.
	capacityWorkers = 24
	// capacityBuyers is more than can arrive while the capacity is measured.
	capacityBuyers = 10_000
)

// overloadScale is the timetable of the part overload.
type overloadScale struct {
	capacity   time.Duration
	onset      time.Duration // the first part of a rush, in which admissions are not counted
	rush       time.Duration
	sharedRush time.Duration // without a reserved gate, where no check needs many admissions
}

var (
	wholeOverload = overloadScale{capacity: 10 * time.Second, onset: 5 * time.Second, rush: 55 * time.Second, sharedRush: 15 * time.Second}
	quickOverload = overloadScale{capacity: 3 * time.Second, onset: time.Second, rush: 7 * time.Second, sharedRush: 3 * time.Second}
)

// gateBound matches a proxy's bound on the requests in progress at a gate, or on its idle connections.
var gateBound = regexp.MustCompile(`(max_conns=|maxconn |unhealthy_request_count |amount: |keepalive |_per_host |PerHost: )(\d+)\b`)

func shrinkBounds(config string) string {
	return gateBound.ReplaceAllStringFunc(config, func(bound string) string {
		parts := gateBound.FindStringSubmatch(bound)
		limit, _ := strconv.Atoi(parts[2]) // only digits
		return parts[1] + strconv.Itoa(max(limit/shrink, 1))
	})
}

// showOverload sends a rush through each proxy, with and without a reserved gate. It publishes the
// table also if a check has failed, and then returns that failure.
func (c *command) showOverload(ctx context.Context, started time.Time) error {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(runtime.NumCPU()))
	var report overloadReport
	for _, proxy := range frontProxies {
		if c.proxy != "" && !strings.EqualFold(c.proxy, proxy.name) {
			continue
		}
		version, err := proxy.version(ctx)
		if err != nil {
			return err
		}
		report.versions = append(report.versions, version)
		report.rushes = append(report.rushes, newRush(proxy, false), newRush(proxy, true))
	}
	if len(report.rushes) == 0 {
		return fmt.Errorf("--proxy must be nginx, haproxy, caddy or traefik, not %q", c.proxy)
	}
	err := c.withSmallGates(ctx, nginxProxy, true, func(s *site) (err error) {
		report.capacity, err = s.capacity(ctx, c.scale.overload.capacity)
		return err
	})
	if err != nil {
		return err
	}
	for _, r := range report.rushes {
		fmt.Fprintln(os.Stderr, "overload:", r.name())
		err := c.withSmallGates(ctx, r.proxy, r.reserved, func(s *site) error {
			return r.run(ctx, s, c.scale.overload, overloadFactor*report.capacity)
		})
		if err != nil {
			return fmt.Errorf("%s: %w", r.name(), err)
		}
	}
	return errors.Join(c.say(placeOf("overload"), started, 1, report.table()), report.failedChecks())
}

// withSmallGates runs a site whose limits on connections fit gates with gateShare.
func (c *command) withSmallGates(ctx context.Context, proxy frontProxy, reserved bool, measure func(*site) error) error {
	var m manual
	files := proxy.configure(&m, reserved)
	if m.err != nil {
		return m.err
	}
	for name, text := range files {
		files[name] = shrinkBounds(text)
	}
	flags := []string{"--open", "POST " + webhookPath, "--max-connections", strconv.Itoa(gateConnections)}
	return c.withSite(ctx, proxy, files, flags, func(s *site) error {
		first := newBrowsers(s.proxy.Addr, 1)
		defer first.close()
		if err := retry(func() error { return first.Probe(ctx) }); err != nil { // Traefik listens before it has routes
			return err
		}
		return measure(s)
	})
}

// whileLimited holds each gate to gateShare until all loads have returned. They run concurrently.
func (s *site) whileLimited(ctx context.Context, loads ...func()) error {
	limiting, lift := context.WithCancel(ctx)
	var limiters, running sync.WaitGroup
	var errs [len(s.gates)]error
	for i, gate := range s.gates {
		limiters.Go(func() { errs[i] = limitCPU(limiting, gate, gateShare) }) // lift ends it
	}
	for _, send := range loads {
		running.Go(send) // ends by itself
	}
	running.Wait()
	lift()
	limiters.Wait()
	return errors.Join(errors.Join(errs[:]...), ctx.Err())
}

// capacity returns how many newcomers per second get a place while the gates do nothing else.
func (s *site) capacity(ctx context.Context, length time.Duration) (int, error) {
	newcomers := newBrowsers(s.proxy.Addr, capacityBuyers)
	defer newcomers.close()
	start := time.Now()
	var placed atomic.Int64
	var workers []func()
	for worker := range capacityWorkers {
		workers = append(workers, func() {
			for buyer := worker; buyer < capacityBuyers && time.Since(start) < length; buyer += capacityWorkers {
				if getsPlace(ctx, newcomers, buyer) {
					placed.Add(1)
				}
			}
		})
	}
	if err := s.whileLimited(ctx, workers...); err != nil {
		return 0, err
	}
	perSecond := int(float64(placed.Load()) / time.Since(start).Seconds())
	if perSecond == 0 {
		return 0, fmt.Errorf("the gates gave out only %d places: %s", placed.Load(), s.proxy.Log())
	}
	return perSecond, nil
}

// getsPlace makes a newcomer's only attempt.
func getsPlace(ctx context.Context, newcomers *browsers, buyer int) bool {
	ctx, cancel := context.WithTimeout(ctx, rushPatience)
	defer cancel()
	reply, err := newcomers.Ask(ctx, crowd.Request{Buyer: buyer, Verb: crowd.Join})
	return err == nil && reply.State == crowd.Waiting
}

// run starts a sale with buyers inside and a queue, and then sends that many newcomers per second.
func (r *rush) run(ctx context.Context, s *site, size overloadScale, arrivals int) error {
	if !r.reserved {
		size.rush = size.sharedRush
	}
	if err := s.control(http.MethodPatch, "door", fmt.Sprintf(`{"capacity":%d}`, allPermits)); err != nil {
		return err
	}
	inside, err := joinGate(s.proxy.Addr, payingBuyers, "admitted")
	if err != nil {
		return err
	}
	if err := s.control(http.MethodPatch, "door", fmt.Sprintf(`{"rate":"%d/m"}`, time.Minute/admitEvery)); err != nil {
		return err
	}
	var began time.Duration
	queue, err := s.withQueue(ctx, int((size.rush+longPollTime)/admitEvery), func(formed time.Duration) error {
		began = formed
		return r.overload(ctx, s, inside, size.rush, arrivals)
	})
	if err != nil {
		return err
	}
	r.admitted = queue.Admissions(began+size.onset, began+size.rush)
	r.ideal = int((size.rush - size.onset) / admitEvery)
	return nil
}

// withQueue plays waiting buyers until act has returned. It calls act when all have a place, with the
// time on their clock.
func (s *site) withQueue(ctx context.Context, buyers int, act func(formed time.Duration) error) (*crowd.Result, error) {
	waiting := newBrowsers(s.proxy.Addr, buyers)
	defer waiting.close()
	playing, stop := context.WithCancel(ctx)
	defer stop()
	var acting sync.WaitGroup
	var actErr error
	formed := false
	watch := func(sample crowd.Sample) {
		if formed || sample.Stages[crowd.Outside] > 0 {
			return
		}
		formed = true
		acting.Go(func() { // ends with act
			defer stop()
			actErr = act(sample.At)
		})
	}
	result, err := crowd.Run(playing, waiting, crowd.Options{
		Buyers: buyers, Pace: 1 / admitEvery.Seconds(), Over: admitEvery, Duration: time.Duration(buyers) * admitEvery, Progress: watch,
	})
	acting.Wait()
	if !errors.Is(err, context.Canceled) {
		return nil, errors.Join(errors.New("the queue did not outlast the rush"), err)
	}
	return result, errors.Join(actErr, ctx.Err())
}

func (r *rush) overload(ctx context.Context, s *site, inside []string, length time.Duration, arrivals int) error {
	newcomers := newBrowsers(s.proxy.Addr, arrivals*int(length.Seconds()))
	defer newcomers.close()
	rushing, end := context.WithTimeout(ctx, length)
	defer end()
	var placed atomic.Int64
	arrive := func(buyer int, _ time.Time) {
		if getsPlace(rushing, newcomers, buyer) {
			placed.Add(1)
		}
	}
	pay := func(n int, due time.Time) {
		served := reachesShop(ctx, s.proxy.Addr, inside[n%len(inside)], n)
		r.notePaying(time.Since(due), served)
	}
	before, beforeErr := load.CPUTime(s.proxy.PID)
	err := s.whileLimited(ctx,
		func() { r.lag = atRate(ctx, arrivals, length, arrive) },
		func() { atRate(ctx, payingRate, length, pay) },
	)
	after, afterErr := load.CPUTime(s.proxy.PID)
	r.proxyCores = float64(after-before) / float64(length)
	r.placed = float64(placed.Load()) / length.Seconds()
	return errors.Join(err, beforeErr, afterErr)
}

// atRate calls send that often per second, whether or not earlier calls have returned. It waits for all
// of them, and returns the longest delay of a start.
func atRate(ctx context.Context, perSecond int, length time.Duration, send func(n int, due time.Time)) (lag time.Duration) {
	start := time.Now()
	var calls sync.WaitGroup
	for n := range perSecond * int(length.Seconds()) {
		due := start.Add(time.Duration(n) * time.Second / time.Duration(perSecond))
		if sleep(ctx, time.Until(due)) != nil {
			break
		}
		lag = max(lag, time.Since(due))
		calls.Go(func() { send(n, due) }) // ends within rushPatience
	}
	calls.Wait()
	return lag
}

// reachesShop sends an admitted buyer's GET, that buyer's POST or a webhook, in turn, on a new connection.
func reachesShop(ctx context.Context, front, cookie string, n int) bool {
	kinds := []struct{ method, path, cookie string }{
		{http.MethodGet, gatePage, cookie},
		{http.MethodPost, gatePage, cookie},
		{http.MethodPost, webhookPath, ""},
	}
	kind := kinds[n%len(kinds)]
	request, err := http.NewRequestWithContext(ctx, kind.method, "http://"+front+kind.path, http.NoBody)
	if err != nil {
		return false
	}
	client := &http.Client{Transport: &http.Transport{DialContext: crowd.Dial}, Timeout: rushPatience}
	defer client.CloseIdleConnections()
	browser := visitor.Browser{Client: client, Cookie: kind.cookie}
	response, err := browser.Send(request)
	return err == nil && response.Status == http.StatusAccepted && !response.FromGate()
}
