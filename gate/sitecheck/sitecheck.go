// Package sitecheck tests from outside that a site sells, and only through its gate.
//
// These rules make it safe on a live site, even a misconfigured one:
//
//   - Every request is a GET, to the host of a given page, and the code is encrypted for the gates.
//   - A request for a page has no ticket, or is marked as a prefetch. Neither joins the queue.
//   - Staff load a buyer's URL only after URLs that no buyer uses have revealed no cache.
//   - Forged headers go only to the echo, under a random path.
//   - No gate is made to answer 5xx, or to run into a timeout that nginx counts against it.
//
// A check fails only on evidence of a fault. What has an innocent explanation is a warning.
package sitecheck

import (
	"cmp"
	"context"
	"crypto/x509"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"time"
)

const (
	// MaxPages is the number of pages that fit into one run.
	MaxPages = 10

	defaultTimeout = 59 * time.Second
	// defaultLongPoll exceeds the gate's 25 s, and fits into defaultTimeout twice.
	defaultLongPoll = 26 * time.Second
)

// Options describe a run.
type Options struct {
	Pages   []*url.URL     // protected pages, from [ParsePage]
	Code    string         // a staff code
	Address netip.Addr     // this machine's public address, or zero
	RootCAs *x509.CertPool // nil for the system's

	// Progress, if set, receives each finding as it is made. Calls do not overlap.
	Progress func(Finding)

	// Tests may set these. Zero selects the default.
	Timeout, LongPoll time.Duration
	plainOrigin       string // stands in for port 80
}

// Run checks the sites of all pages, within a minute. Its only error is that of ctx.
func Run(ctx context.Context, opts Options) (Report, error) {
	opts.Timeout = cmp.Or(opts.Timeout, defaultTimeout)
	limited, cancel := context.WithTimeout(ctx, opts.Timeout)
	defer cancel()

	byOrigin := map[string][]*url.URL{}
	for _, page := range opts.Pages {
		origin := page.Scheme + "://" + page.Host
		byOrigin[origin] = append(byOrigin[origin], page)
	}
	results := &recorder{progress: opts.Progress}
	var running sync.WaitGroup
	for origin, pages := range byOrigin {
		s := &site{opts: opts, origin: origin, pages: pages, results: results, probedRooms: map[string]bool{}}
		running.Go(func() { s.check(limited) }) // until limited ends, at the latest
	}
	running.Wait()
	return results.finish(), ctx.Err()
}

// site is the check of one origin.
type site struct {
	opts    Options
	origin  string
	pages   []*url.URL
	results *recorder
	client  *client

	// checkRoom and checkCode set these before any concurrent check begins.
	home     *url.URL  // the first page whose room is on
	greeting *response // a stranger's echo for home
	sealed   string    // the code
	login    *response // the staff's echo for home

	// checkPage sets these.
	probedRooms   map[string]bool // by the name of their cookie
	doorHasFailed bool
	briefErrors   int         // of the shop, which a further attempt has overcome
	staffMustStop bool        // see verdict.stopsStaff
	served        []*response // to staff, for the marked URLs of protected pages
}

func (s *site) check(ctx context.Context) {
	s.client = s.newClient()
	defer s.client.close()
	if !s.logIn(ctx) {
		return
	}
	record := func(check string, v verdict) bool { return s.record(ctx, check, s.origin, v) }

	var polling sync.WaitGroup
	var longPoll verdict
	polling.Go(func() { longPoll = s.checkLongPoll(ctx).unlessEnded(ctx) }) // until ctx ends, at the latest

	record("host", judgeHost(s.home, s.login))
	record("scheme", judgeScheme(s.home, s.login))
	record("address", judgeAddress(s.opts.Address, s.login))
	record("forgery", s.checkForgery(ctx))
	record("cookie", s.checkCookie(ctx))
	record("response", s.checkOwnRefusal(ctx))
	for _, page := range s.pages {
		s.checkPage(ctx, page)
	}

	// The rest comes last, because a rate limit, or a rule against scans for PHP files, may then block this machine.
	crowd, admitted := s.sendBurst(ctx)
	all := slices.Concat(crowd, admitted)
	record("rate-limit", judgeRateLimit(all))
	if record("gates", s.judgeGates(all)) {
		record("reserved", judgeReservedGate(crowd, admitted))
	}
	if len(s.served) > 0 {
		record("signature", s.checkSignature(ctx, all))
		record("bypass", s.checkBypass(ctx))
		if s.isWooCommerce() {
			record("plugin", s.checkPlugin(ctx))
		}
	}
	polling.Wait()
	s.results.add("long-poll", s.origin, longPoll)
}

// logIn runs the checks on which all others depend. Nothing is known about a site that does not pass
// them, so they fail even if only the time has run out.
func (s *site) logIn(ctx context.Context) bool {
	return s.results.add("route", s.origin, s.checkRoute(ctx)) &&
		s.results.add("room", s.origin, s.checkRoom(ctx)) &&
		s.results.add("code", s.origin, s.checkCode(ctx))
}

// record adds a verdict to the report, and reports whether it is OK.
func (s *site) record(ctx context.Context, check, subject string, v verdict) bool {
	return s.results.add(check, subject, v.unlessEnded(ctx))
}
