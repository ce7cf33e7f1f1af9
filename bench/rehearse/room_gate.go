package rehearse

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/bench/load/crowd"
	"github.com/ticketing-go/ticketing/gate/codes"
)

const productionWarning = `Warning: never aim this drill at production. Its browsers take real places in the queue, and keep real buyers out.
They cannot give them back: afterwards, run 'ticketing semaphore purge NAME --yes --holders' on the gate's semaphore.`

// standInDone is the path that ends a visit to the stand-in shop.
const standInDone = "/thanks"

// ShopCount is what became of the requests for the shop.
type ShopCount struct {
	Loaded int `json:"pages_loaded"` // by admitted browsers
	Failed int `json:"pages_failed"`

	// Only a stand-in shop counts these.
	Requests    *int `json:"requests,omitempty"`
	FromWaiting *int `json:"requests_of_waiting_buyers,omitempty"`
}

// atURLs runs the drill through gates that are already running.
func (d *roomDrill) atURLs(ctx context.Context) (*RoomOutcome, error) {
	browsers, err := d.browsers(d.URLs, d.Done)
	if err != nil {
		return nil, err
	}
	browsers.Enter = d.Enter || d.Done != ""
	if d.KeepConnections {
		if err := browsers.KeepConnections(); err != nil {
			return nil, badOption("--keep-connections: %v", err)
		}
		defer browsers.Close()
	}
	d.say("%s\nTarget: %s", productionWarning, strings.Join(d.URLs, "  "))
	err = browsers.Probe(ctx)
	if errors.Is(err, crowd.ErrNoGate) {
		return nil, badOption("--url must be a page that a gate protects, and that gate must be running: %v", err)
	}
	if errors.Is(err, crowd.ErrCodes) {
		return nil, badOption("%v", err)
	}
	if err != nil {
		return nil, err
	}
	result, err := d.send(ctx, browsers)
	return d.browsersOutcome(result, err, browsers, nil), nil
}

// readCodes reads the list as a gate does.
func (o *RoomOptions) readCodes() error {
	if o.Codes == "" {
		return nil
	}
	var err error
	o.codes, err = codes.ReadFile(o.Codes)
	switch {
	case err != nil:
		return badOption("--codes: %v", err)
	case len(o.codes) < o.Buyers:
		return badOption("--codes has %s, too few for %s buyers", counted(len(o.codes), "code", "codes"), grouped(o.Buyers))
	}
	return nil
}

func (d *roomDrill) browsers(pages []string, done string) (*crowd.Browsers, error) {
	b := crowd.NewBrowsers(d.http, d.Buyers)
	b.Codes, b.Addresses = d.codes, d.Addresses
	for i, text := range pages {
		page, err := url.Parse(withScheme(text, false))
		isWeb := err == nil && (page.Scheme == "http" || page.Scheme == "https")
		if !isWeb || page.Host == "" || page.User != nil { // it is not quoted, because it may contain a password
			return nil, badOption("--url number %d must be an http or https URL without credentials", i+1)
		}
		b.Pages = append(b.Pages, page)
	}
	if done == "" {
		return b, nil
	}
	var err error
	b.Done, err = url.Parse(done)
	if err != nil || b.Done.Scheme+b.Done.Host != "" || !strings.HasPrefix(done, "/") {
		return nil, badOption("--done must be a path, such as /thanks, not %q", done)
	}
	return b, nil
}

// standInShop counts the requests that reach it.
type standInShop struct {
	browsers              *crowd.Browsers
	requests, fromWaiting atomic.Int64
}

func (s *standInShop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.requests.Add(1)
	if !s.browsers.FromAdmitted(r) {
		s.fromWaiting.Add(1)
	}
	w.Header().Set("Content-Type", "text/html; charset=utf-8")
	_, _ = io.WriteString(w, "<!doctype html><title>Stand-in shop</title><p>You are in.")
}

// atOwnGates runs the drill through temporary gates, in front of a stand-in shop.
func (d *roomDrill) atOwnGates(ctx context.Context) (*RoomOutcome, error) {
	semaphore := drillName()
	if err := d.createSemaphore(ctx, semaphore); err != nil {
		return nil, err
	}
	ports, err := daemon.FreePorts(d.Gates)
	if err != nil {
		return nil, err
	}
	var pages []string
	for _, p := range ports {
		pages = append(pages, "http://"+daemon.Loopback(p.Client)+"/")
	}
	browsers, err := d.browsers(pages, standInDone)
	if err != nil {
		return nil, err
	}
	browsers.Enter = true
	listener, err := net.Listen("tcp", daemon.Loopback(0))
	if err != nil {
		return nil, err
	}
	shop := &standInShop{browsers: browsers}
	server := &http.Server{Handler: shop, ReadHeaderTimeout: requestTimeout}
	go func() { _ = server.Serve(listener) }() // ends when the server is closed
	defer func() { _ = server.Close() }()

	secret := rand.Text()
	for _, p := range ports {
		gate, err := d.startGate(ctx, p, secret, "--shop", "http://"+listener.Addr().String(), "--semaphore", semaphore)
		if err != nil {
			return nil, err
		}
		defer gate.Kill()
		d.gates = append(d.gates, gate)
	}
	if err := browsers.Probe(ctx); err != nil {
		return nil, err
	}
	d.invite(semaphore, pages)
	result, err := d.send(ctx, browsers)
	return d.browsersOutcome(result, err, browsers, shop), nil
}

// startGate starts a gate, and returns when it accepts connections.
func (d *roomDrill) startGate(ctx context.Context, ports daemon.Ports, secret string, args ...string) (*daemon.Process, error) {
	program := d.CLI
	if program == "" {
		self, err := os.Executable()
		if err != nil {
			return nil, err
		}
		program = self
	}
	flags := []string{"--listen", daemon.Loopback(ports.Client), "--metrics", daemon.Loopback(ports.Admin),
		"--ticketing", strings.Join(d.Servers, ","), "--done", standInDone}
	if d.Codes != "" {
		flags = append(flags, "--codes", d.Codes)
	}
	if d.PlacesPerAddress > 0 {
		flags = append(flags, "--places-per-address", strconv.Itoa(d.PlacesPerAddress))
	}
	return launch.Gate(ctx, daemon.Options{
		Bin: program, Args: append(flags, args...), Env: []string{"TICKETING_GATE_SECRET=" + secret, "TICKETING_CLIENT_TOKEN=" + d.Token},
	})
}

// failed returns what has gone wrong with a temporary node or gate.
func (d *roomDrill) failed() error {
	for _, gate := range d.gates {
		if err := gate.EndedByItself(); err != nil {
			return fmt.Errorf("a gate failed: %w: %s", err, gate.Log())
		}
	}
	return d.service.failed()
}

// browsersOutcome evaluates a run through gates. shop is nil unless it is a stand-in.
func (d *roomDrill) browsersOutcome(r *crowd.Result, ended error, browsers *crowd.Browsers, shop *standInShop) *RoomOutcome {
	out := d.measure(r, !browsers.SawCountdown())
	out.Gates = len(browsers.Pages)
	out.Connections = browsers.Connections()
	if browsers.Enter {
		out.Shop = &ShopCount{}
		out.Shop.Loaded, out.Shop.Failed = browsers.Entered()
	}
	if errors.Is(ended, crowd.ErrNoGate) {
		out.violated("%v", ended)
	}
	if shop != nil {
		leaks := int(shop.fromWaiting.Load())
		out.Shop.Requests, out.Shop.FromWaiting = new(int(shop.requests.Load())), &leaks
		if leaks > 0 {
			out.violated("%s reached the shop", counted(leaks, "request of a waiting buyer", "requests of waiting buyers"))
		}
	}
	out.judge(ended)
	return out
}
