package rehearse

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/load/crowd"
	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/pause"
)

const (
	adminTimeout  = 5 * time.Second  // of one request
	outageLimit   = 30 * time.Second // for which a request to the cluster is retried
	retryPause    = 250 * time.Millisecond
	guardEvery    = time.Second
	maxAdminBytes = 16 << 20 // of a response; 10,000 semaphores fit
)

// ErrInUse means that the cluster has reservations that are not the drill's. A drill would compete with them for MAX_RESERVATIONS.
var ErrInUse = errors.New("the cluster is in use")

// atSemaphore runs the drill through the HTTP API. With an outcome, the error is that of the cleanup.
func (d *roomDrill) atSemaphore(ctx context.Context) (*RoomOutcome, error) {
	api := &crowd.API{Client: d.http, Token: d.Token, Semaphore: drillName(), Lease: d.Visit*3/2 + leaseMargin}
	for _, address := range d.Servers {
		api.URLs = append(api.URLs, withScheme(strings.TrimRight(address, "/"), d.TLS != nil))
	}
	temporary := d.service.fleet != nil
	if !temporary {
		if err := d.checkCluster(ctx, api); err != nil {
			return nil, err
		}
	}
	// An interrupt must not leave it unknown whether the semaphore exists.
	if err := d.createSemaphore(context.WithoutCancel(ctx), api.Semaphore); err != nil {
		return nil, err
	}
	d.invite(api.Semaphore, d.Servers)

	ctx, abort := context.WithCancelCause(ctx)
	var guard sync.WaitGroup
	if !temporary {
		guard.Go(func() { abort(d.guard(ctx, api.Semaphore)) })
	}
	result, err := d.send(ctx, api)
	abort(nil)
	guard.Wait()
	out := d.measure(result, true)
	out.judge(err)
	if temporary {
		return out, nil
	}
	if err := d.cleanUp(context.WithoutCancel(ctx), api, result); err != nil {
		return out, fmt.Errorf("cannot clean up: %w; run 'ticketing semaphore purge %s --yes --holders', then delete it", err, api.Semaphore)
	}
	return out, nil
}

// drillName returns a name that no real semaphore has.
func drillName() string { return "drill-" + strings.ToLower(rand.Text()[:10]) }

func withScheme(address string, secure bool) string {
	switch {
	case strings.Contains(address, "://"):
		return address
	case secure:
		return "https://" + address
	}
	return "http://" + address
}

// adminURL returns the URL of an admin listener, which on a loopback address uses no TLS.
func (d *roomDrill) adminURL(address string) string {
	host, _, _ := net.SplitHostPort(address)
	loopback := host == "localhost" || net.ParseIP(host).IsLoopback()
	return withScheme(strings.TrimRight(address, "/"), d.TLS != nil && !loopback)
}

func (d *roomDrill) invite(semaphore string, targets []string) {
	suffix, password := "", ""
	if d.service.fleet != nil {
		suffix = " (temporary)"
		password = " (password for this run: " + d.AdminToken + ")"
	}
	d.say("Target: %s%s\nDashboard: %s/%s\nSemaphore: %s", strings.Join(targets, "  "), suffix, d.adminURL(d.Admins[0]), password, semaphore)
}

// checkCluster fails unless the addresses and the client token work, and the cluster has no reservation. It changes nothing.
func (d *roomDrill) checkCluster(ctx context.Context, api *crowd.API) error {
	probing, cancel := context.WithTimeout(ctx, outageLimit)
	defer cancel()
	for range api.URLs {
		reply, err := api.Ask(probing, crowd.Request{Verb: crowd.Poll})
		if err == nil && reply.State == crowd.Unknown {
			err = errors.New(reply.Problem)
		}
		if err != nil {
			return badOption("--servers must name HTTP_BIND addresses that accept the client token: %v", err)
		}
	}
	var status struct {
		Reservations struct{ Waiting, Offered, Held int }
	}
	if _, err := d.askAdmin(ctx, http.MethodGet, "/status?of=leader", nil, &status); err != nil {
		return badOption("--admin must name ADMIN_BIND addresses that accept the admin token: %v", err)
	}
	if r := status.Reservations; r.Waiting+r.Offered+r.Held > 0 {
		return fmt.Errorf("%w, with %s waiting and %s granted reservations; rehearse when it has none, or omit --servers",
			ErrInUse, grouped(r.Waiting), grouped(r.Offered+r.Held))
	}
	return nil
}

func (d *roomDrill) createSemaphore(ctx context.Context, name string) error {
	change := answer.SemaphoreChange{Capacity: &d.Capacity}
	if d.Rate != "" {
		change.Rate = &d.Rate
	}
	status, err := d.admin(ctx, http.MethodPatch, "/semaphores/"+name, change)
	switch {
	case err == nil:
		return nil
	case status == http.StatusUnauthorized, status == http.StatusForbidden:
		return badOption("creating the drill's semaphore needs the server's ADMIN_TOKEN in TICKETING_ADMIN_TOKEN: %v", err)
	case status == http.StatusBadRequest:
		return badOption("%v", err)
	}
	return fmt.Errorf("cannot create semaphore %s: %w", name, err)
}

// guard returns ErrInUse as soon as another semaphore has a buyer, or an error if it cannot tell for outageLimit, or when ctx ends.
func (d *roomDrill) guard(ctx context.Context, own string) error {
	for seen := time.Now(); pause.For(guardEvery, ctx.Done()); {
		var list answer.Semaphores
		if _, err := d.askAdmin(ctx, http.MethodGet, "/semaphores", nil, &list); err != nil {
			if time.Since(seen) > outageLimit {
				return fmt.Errorf("cannot tell whether a sale has begun: %w", err)
			}
			continue
		}
		seen = time.Now()
		for _, s := range list.Semaphores {
			if s.Name != own && s.Waiting+s.Offered+s.Held > 0 {
				return fmt.Errorf("%w: buyers have arrived at semaphore %q", ErrInUse, s.Name)
			}
		}
	}
	return ctx.Err()
}

// cleanUp ends the drill's reservations and deletes its semaphore.
func (d *roomDrill) cleanUp(ctx context.Context, api *crowd.API, result *crowd.Result) error {
	d.say("Removing semaphore %s and its reservations", api.Semaphore)
	path := "/semaphores/" + api.Semaphore
	status, err := d.admin(ctx, http.MethodPost, path+"/pause", nil)
	if status == http.StatusNotFound {
		return nil
	}
	if err != nil {
		return err
	}
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	var taken atomic.Int64
	var workers sync.WaitGroup
	for range d.Conns {
		workers.Go(func() {
			for i := int(taken.Add(1)) - 1; i < len(result.Buyers) && ctx.Err() == nil; i = int(taken.Add(1)) - 1 {
				if !result.Buyers[i].MayHaveReservation() {
					continue
				}
				if err := release(ctx, api, i); err != nil {
					abort(err)
				}
			}
		})
	}
	workers.Wait()
	// Even after a failed release: the server deletes only an empty semaphore.
	status, err = d.admin(context.WithoutCancel(ctx), http.MethodDelete, path, nil)
	if err == nil || status == http.StatusNotFound {
		return nil
	}
	return errors.Join(context.Cause(ctx), err)
}

func release(ctx context.Context, api *crowd.API, buyer int) error {
	for start := time.Now(); ; {
		reply, err := api.Ask(ctx, crowd.Request{Buyer: buyer, Verb: crowd.Release})
		if err != nil || reply.State == crowd.Gone {
			return err
		}
		if time.Since(start) > outageLimit || !pause.For(retryPause, ctx.Done()) {
			return errors.New(reply.Problem)
		}
	}
}

// admin makes a change that is safe to repeat, and retries it through an outage.
func (d *roomDrill) admin(ctx context.Context, method, path string, body any) (int, error) {
	for start := time.Now(); ; {
		status, err := d.askAdmin(ctx, method, path, body, nil)
		if !isOutage(status) || time.Since(start) > outageLimit || !pause.For(retryPause, ctx.Done()) {
			return status, err
		}
	}
}

func isOutage(status int) bool { return status == 0 || status >= http.StatusInternalServerError }

// askAdmin sends a request to each admin listener until one can answer it, and decodes the response into result unless that is nil.
// The status is 0 without a response.
func (d *roomDrill) askAdmin(ctx context.Context, method, path string, body, result any) (status int, err error) {
	var sent, received []byte
	if body != nil {
		sent, err = json.Marshal(body)
	}
	if err != nil {
		return 0, err
	}
	for _, address := range d.Admins {
		status, received, err = d.exchange(ctx, method, d.adminURL(address)+path, sent)
		if !isOutage(status) {
			break
		}
	}
	switch {
	case err != nil:
		return 0, err
	case status >= http.StatusMultipleChoices:
		return status, fmt.Errorf("%d %.200q", status, bytes.TrimSpace(received))
	case result != nil:
		return status, json.Unmarshal(received, result)
	}
	return status, nil
}

func (d *roomDrill) exchange(ctx context.Context, method, url string, body []byte) (int, []byte, error) {
	ctx, cancel := context.WithTimeout(ctx, adminTimeout)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, method, url, bytes.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	request.Header.Set("Content-Type", "application/json")
	if err := authorizeAdmin(request, d.TLS, d.AdminToken); err != nil {
		return 0, nil, err
	}
	response, err := d.adminHTTP.Do(request)
	if err != nil {
		return 0, nil, err
	}
	defer response.Body.Close()
	received, err := io.ReadAll(io.LimitReader(response.Body, maxAdminBytes))
	return response.StatusCode, received, err
}
