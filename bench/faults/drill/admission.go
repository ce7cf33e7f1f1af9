package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// The crowd's own admissions vary too much to judge a single change of leader. So each change also gets a semaphore of its own, in
// which overdue waiters stand ahead of one attentive buyer. A leader that offers them its permits admits nobody for over a minute.
const (
	probeCapacity = 2                 // permits
	probeAbsent   = 2 * probeCapacity // waiters: one half has left, and the other polls rarely
	// overdueWithin is how long waiters with a hint and a claim time of 1 s may take to become overdue.
	overdueWithin = 10 * time.Second
	// replicatedWithin is how long a leader gets to tell its followers of an overdue waiter.
	replicatedWithin = 5 * time.Second
)

// errCollapse says that the cluster grants locks, but admits hardly any buyers.
var errCollapse = errors.New("admission collapsed")

// admissionProbe is the semaphore of one change of leader. Its requests are not part of the history.
type admissionProbe struct {
	*sale
	name string
	sent int // requests, which go to the members in rotation
}

// probingAdmission extends a round that changes the leader: with -crowd, the next leader must pass over those who were overdue.
func (d *drill) probingAdmission(round func(*fleet.Node) error) func(*fleet.Node) error {
	if d.crowd == 0 {
		return round
	}
	probes := 0
	return func(leader *fleet.Node) error {
		probes++
		p := &admissionProbe{sale: d.sale, name: fmt.Sprint("probe-", probes)}
		if err := p.abandon(); err != nil {
			return err
		}
		if err := round(leader); err != nil {
			return err
		}
		return p.admit()
	}
}

func (p *admissionProbe) waiter(i int) string { return fmt.Sprintf("/reservations/%s-%d", p.name, i) }

// abandon queues the absent waiters at a semaphore without permits, and returns once they are overdue.
func (p *admissionProbe) abandon() error {
	if err := p.setCapacity(0); err != nil {
		return err
	}
	for i := range probeAbsent {
		terms := object{"semaphore": p.name, "lease_seconds": 1, "claim_seconds": 1}
		if !eventually(serveWithin, func() bool { return p.call(http.MethodPut, i, "", terms) == http.StatusAccepted }) {
			return fmt.Errorf("%w: nobody could join %s within %v", errStall, p.name, serveWithin)
		}
	}
	if !eventually(overdueWithin, func() bool { return p.allAre("overdue") }) {
		return fmt.Errorf("%w: the waiters of %s did not become overdue, as after an election", errVoid, p.name)
	}
	eventually(replicatedWithin, func() bool { return p.allAre("away") }) // admit judges the outcome
	return nil
}

// admit lets the rare pollers send one request each, opens the semaphore, and waits for the buyer behind them to get in.
func (p *admissionProbe) admit() error {
	for i := range probeAbsent / 2 {
		p.call(http.MethodPost, i, "/wait", nil) // never repeated, because a second request shows presence
	}
	if err := p.setCapacity(probeCapacity); err != nil {
		return err
	}
	terms := object{"semaphore": p.name, "lease_seconds": 1}
	if !eventually(serveWithin, func() bool { return p.call(http.MethodPut, probeAbsent, "", terms) == http.StatusOK }) {
		return fmt.Errorf("%w: %s did not admit the buyer behind %d overdue waiters within %v", errCollapse, p.name, probeAbsent, serveWithin)
	}
	return nil
}

func (p *admissionProbe) setCapacity(permits int) error {
	acknowledged := eventually(serveWithin, func() bool {
		r := p.request(http.MethodPatch, p.nextNode().Admin+"/semaphores/"+p.name, p.adminToken, object{"capacity": permits})
		return r.status == http.StatusOK
	})
	if !acknowledged {
		return fmt.Errorf("%w: the capacity of %s could not be set within %v", errStall, p.name, serveWithin)
	}
	return nil
}

// allAre reports whether the operator's view of every absent waiter has that flag set. Reading it does not count as presence.
func (p *admissionProbe) allAre(flag string) bool {
	for i := range probeAbsent {
		r := p.request(http.MethodGet, p.nextNode().Admin+p.waiter(i), p.adminToken, nil)
		var view object
		err := json.Unmarshal(r.body, &view)
		if err != nil || view[flag] != true {
			return false
		}
	}
	return true
}

// call sends one request of waiter i, and returns its status.
func (p *admissionProbe) call(method string, i int, action string, body object) int {
	return p.request(method, p.nextNode().HTTP+"/v1"+p.waiter(i)+action, p.token, body).status
}

// request is send with a time limit. A request that fails has the status 0.
func (p *admissionProbe) request(method, target, token string, body object) response {
	ctx, cancel := context.WithTimeout(context.Background(), serveWithin)
	defer cancel()
	r, err := p.send(ctx, method, target, token, body)
	if err != nil {
		return response{}
	}
	return r
}

func (p *admissionProbe) nextNode() *fleet.Node {
	p.sent++
	return p.nodes[p.sent%len(p.nodes)]
}

// eventually reports whether the condition holds within that time.
func eventually(within time.Duration, holds func() bool) bool {
	for deadline := time.Now().Add(within); !holds(); time.Sleep(retryPause) {
		if time.Now().After(deadline) {
			return false
		}
	}
	return true
}
