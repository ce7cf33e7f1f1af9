package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
)

const (
	guide = "docs/SELLING.md"
	// The guide and its haproxy.cfg name these addresses.
	guideServer, guideProxy = "127.0.0.1:8000", "127.0.0.1:8001"
	// warmUpPages are loaded at once, so that every worker has imported the shop and opened connections.
	warmUpPages = 32
)

var (
	guideGunicorn = regexp.MustCompile(`(?m)^gunicorn shop\.wsgi (.*)$`)
	guidePermits  = regexp.MustCompile(`(?m)^ticketing semaphore set standing --capacity (\d+)$`)
)

// storefront is the Django shop with the servers that its guide starts, for one sale.
type storefront struct {
	conditions
	hall     int // seats that the buyers compete for
	db       *sql.DB
	location *url.URL // of the database

	dir         string
	environment []string
	transport   http.Transport
	provider    *provider
	gunicorn    *daemon.Process
	address     *url.URL // of the proxy
	began       time.Time
	stops       []func()
}

func (s *storefront) close() {
	for _, stop := range slices.Backward(s.stops) {
		stop()
	}
}

// open starts the servers with an empty sale. The caller must call close, also after an error.
func (s *storefront) open(ctx context.Context, programs string) error {
	text, err := os.ReadFile(guide)
	if err != nil {
		return err
	}
	gunicorn := guideGunicorn.FindSubmatch(text)
	permits := guidePermits.FindSubmatch(text)
	if gunicorn == nil || permits == nil {
		return errors.New(guide + " no longer has the commands for gunicorn and the semaphore")
	}
	s.dir, err = os.MkdirTemp(dataHome, "ticketing-checkout")
	if err != nil {
		return err
	}
	s.stops = append(s.stops, func() { _ = os.RemoveAll(s.dir) })
	ticketing, err := s.startNode(ctx, programs, string(permits[1]))
	if err != nil {
		return fmt.Errorf("starting Ticketing: %w", err)
	}

	// Buyers share no connections.
	s.transport.DisableKeepAlives = true
	s.provider = newProvider(&s.transport)
	s.provider.delay.Store(int64(s.providerTime))
	provider := httptest.NewServer(s.provider.routes())
	s.stops = append(s.stops, s.provider.webhooks.Wait, provider.Close)

	s.environment = []string{
		"PYTHONPATH=bench/tables/checkout/shop:examples/django:python/src",
		"PYTHONDONTWRITEBYTECODE=1",
		"SSL_CERT_FILE=" + os.DevNull, // see without_ca_bundle in scripts/tools.sh
		"SECRET_KEY=" + rand.Text(),
		"DATABASE_URL=" + s.location.String(),
		"TICKETING_URL=" + ticketing,
		"PROVIDER=" + provider.Listener.Addr().String(),
		fmt.Sprint("ROW_SECONDS=", s.rowTime.Seconds()),
	}
	if err := s.manage(ctx, "migrate"); err != nil {
		return err
	}
	if err := stockShop(ctx, s.db, s.hall); err != nil {
		return err
	}
	if err := s.startGunicorn(ctx, string(gunicorn[1])); err != nil {
		return err
	}
	if err := s.startProxy(ctx); err != nil {
		return err
	}
	err = s.warmUp(ctx)
	s.began = time.Now()
	return err
}

// startNode returns the address of the node's HTTP API.
func (s *storefront) startNode(ctx context.Context, programs, permits string) (string, error) {
	nodes, err := fleet.New(durableNode.options(filepath.Join(programs, "ticketingd"), s.dir))
	if err != nil {
		return "", err
	}
	s.stops = append(s.stops, nodes.Kill)
	if err := nodes.Start(ctx); err != nil {
		return "", err
	}
	node := leaderOf(nodes)
	_, err = node.Semaphore(http.MethodPatch, "standing", `{"capacity": `+permits+`}`)
	return node.HTTP, err
}

// manage runs a command of Django.
func (s *storefront) manage(ctx context.Context, name string) error {
	command := exec.CommandContext(ctx, "python", "-m", "measured_django", name)
	command.Env = append(slices.Clip(s.environment), "PATH="+os.Getenv("PATH"))
	if output, err := command.CombinedOutput(); err != nil {
		return fmt.Errorf("manage.py %s: %w: %s", name, err, output)
	}
	return nil
}

func (s *storefront) startGunicorn(ctx context.Context, flags string) (err error) {
	s.gunicorn, err = launch.Server(ctx, func(port int) (daemon.Options, error) {
		arguments := strings.Fields("measured_django --no-control-socket " + strings.ReplaceAll(flags, guideServer, daemon.Loopback(port)))
		environment := append(slices.Clip(s.environment), fmt.Sprint("ONE_CORE=", s.oneCore))
		return daemon.Options{Bin: "gunicorn", Args: arguments, Env: environment}, nil
	})
	if err == nil {
		s.stops = append(s.stops, s.stopGunicorn)
	}
	return err
}

// stopGunicorn kills the workers too, which are in its process group.
func (s *storefront) stopGunicorn() {
	if s.gunicorn.Alive() {
		_ = syscall.Kill(-s.gunicorn.PID, syscall.SIGKILL)
	}
	s.gunicorn.Kill()
}

func (s *storefront) startProxy(ctx context.Context) error {
	text, err := os.ReadFile("examples/django/haproxy.cfg")
	if err != nil {
		return err
	}
	file := filepath.Join(s.dir, "haproxy.cfg")
	proxy, err := launch.Server(ctx, func(port int) (daemon.Options, error) {
		moved := strings.NewReplacer(guideServer, s.gunicorn.Addr, guideProxy, daemon.Loopback(port)).Replace(string(text))
		return daemon.Options{Bin: "haproxy", Args: []string{"-f", file}}, os.WriteFile(file, []byte(moved), 0o600)
	})
	if err != nil {
		return err
	}
	s.stops = append(s.stops, func() { _ = proxy.Stop() })
	s.address = &url.URL{Scheme: "http", Host: proxy.Addr}
	return nil
}

func (s *storefront) warmUp(ctx context.Context) error {
	failures := make([]error, warmUpPages)
	var readers sync.WaitGroup
	for i := range failures {
		readers.Go(func() { // ends within clickPatience
			b := browser{client: http.Client{Transport: &s.transport}, location: s.address}
			failures[i] = b.click(ctx, "/", nil, tier)
		})
	}
	readers.Wait()
	if err := cmp.Or(failures...); err != nil {
		return fmt.Errorf("the shop does not serve its page: %w: %s", err, s.gunicorn.Log())
	}
	return nil
}

// now returns the seconds since the start of the sale.
func (s *storefront) now() float64 { return time.Since(s.began).Seconds() }

func (s *storefront) visit(ctx context.Context) trip {
	t := buy(ctx, &s.transport, s.address, s.hall > 0)
	t.ended = s.now()
	return t
}

// receive starts each buyer on schedule, whether or not earlier ones have finished.
func (s *storefront) receive(ctx context.Context, arrivals []float64) []trip {
	trips := make([]trip, len(arrivals))
	var buyers sync.WaitGroup
	for i, due := range arrivals {
		select {
		case <-time.After(time.Duration((due - s.now()) * float64(time.Second))):
		case <-ctx.Done():
		}
		buyers.Go(func() { trips[i] = s.visit(ctx) }) // ends with its last click
	}
	buyers.Wait()
	return trips
}

// settle ends the sale, lets every pending order expire, runs the shop's command for those, and returns the accounts.
func (s *storefront) settle(ctx context.Context) (accounts, error) {
	s.provider.webhooks.Wait()
	// Requests whose buyers have left could still place orders.
	s.stopGunicorn()
	s.provider.delay.Store(0)
	if err := execAll(ctx, s.db, "UPDATE shop_order SET expires = '2000-01-01'"); err != nil {
		return accounts{}, err
	}
	if err := s.manage(ctx, "settle"); err != nil {
		return accounts{}, err
	}
	return readAccounts(ctx, s.db, s.provider.charges())
}
