//go:build unix

package deploy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const (
	balancedWaiters = 12

	// These times outlast any delay of a busy machine. A test of their own compares the balancer's
	// times with those of a hold.
	patientTerms = `{"keys": ["row"], "queue": true, "lease_seconds": 900, "idle_seconds": 900, "claim_seconds": 900}`

	balancedSaleTimeout = 3 * time.Minute
)

var errStuck = errors.New("the request stayed at a silent member until the balancer's timeout")

// balancedSale is a cluster behind the balancer.
type balancedSale struct {
	*balancer
	cluster *fleet.Fleet
}

// balancedReply has the fields of a response that the waiters read.
type balancedReply struct {
	status int
	State  string
	Serial string
	Token  uint64 `json:",string"`
}

func startBalancedSale(t *testing.T, program string, withTLS bool) balancedSale {
	t.Helper()
	dir := t.TempDir()
	var env, edits []string
	if withTLS {
		issuer := authority.New()
		certificate, key := issuer.Files("member")
		write(t, dir+"/tls.crt", string(certificate))
		write(t, dir+"/tls.key", string(key))
		write(t, dir+"/ca.crt", string(issuer.File()))
		env = []string{"TLS_CERT=" + dir + "/tls.crt", "TLS_KEY=" + dir + "/tls.key"}
		edits = []string{"# default-server ssl", "default-server ssl", "/etc/ticketing", dir}
	}
	cluster, err := fleet.New(fleet.Options{Bin: program, Dir: dir, Nodes: 3, HTTP: true, Election: time.Second, Env: env})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cluster.Kill)
	if err := cluster.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	var members []string
	for _, member := range cluster.Members {
		members = append(members, member.HTTP)
	}
	return balancedSale{startBalancer(t, members, edits...), cluster}
}

// call repeats a request until a member decides it. An attempt has no timeout, so only the
// balancer can free it from a silent member.
func (s balancedSale) call(ctx context.Context, method, target, body string) (balancedReply, error) {
	for ctx.Err() == nil {
		reply, err := s.attempt(ctx, method, target, body)
		if reply.status == http.StatusGatewayTimeout {
			return reply, errStuck
		}
		if err == nil && reply.status < http.StatusInternalServerError {
			return reply, nil
		}
		<-time.After(100 * time.Millisecond)
	}
	return balancedReply{}, ctx.Err()
}

func (s balancedSale) attempt(ctx context.Context, method, target, body string) (reply balancedReply, err error) {
	request, err := http.NewRequestWithContext(ctx, method, s.url+"/v1/reservations/"+target, strings.NewReader(body))
	if err != nil {
		return reply, err
	}
	request.Header.Set("Authorization", "Bearer "+s.cluster.Token)
	request.Header.Set("Content-Type", "application/json")
	// On a reused connection, HAProxy would hang up instead of reporting its timeout.
	request.Close = true
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return reply, err
	}
	defer response.Body.Close()
	reply.status = response.StatusCode
	if reply.status == http.StatusOK || reply.status == http.StatusAccepted {
		err = json.NewDecoder(response.Body).Decode(&reply)
	}
	return reply, err
}

// buy waits for a reservation's grant, releases it, and returns its token.
func (s balancedSale) buy(ctx context.Context, id string, reply balancedReply) (token uint64, err error) {
	serial := "?serial=" + reply.Serial
	for reply.State != "held" {
		reply, err = s.call(ctx, http.MethodPost, id+"/wait"+serial+"&wait=1", "")
		if err != nil {
			return 0, err
		}
		if reply.State == "" {
			return 0, fmt.Errorf("the place is lost, with status %d", reply.status)
		}
	}
	_, err = s.call(ctx, http.MethodDelete, id+serial, "")
	return reply.Token, err
}

// sellThrough queues waiters behind a holder, who leaves after the disruption. All must then be
// served in their order.
func (s balancedSale) sellThrough(disrupt func(balancedSale)) {
	t := s.t
	var buyers sync.WaitGroup
	defer buyers.Wait()
	ctx, cancel := context.WithTimeout(t.Context(), balancedSaleTimeout)
	defer cancel()

	tokens := make([]uint64, 1+balancedWaiters)
	disrupted := make(chan struct{})
	for place := range tokens {
		id := fmt.Sprint("buyer-", place)
		reply, err := s.call(ctx, http.MethodPut, id, patientTerms)
		if err != nil || reply.State == "" {
			t.Fatalf("%s has not queued: status %d, %v", id, reply.status, err)
		}
		// Ends with the purchase, or with ctx.
		buyers.Go(func() {
			if place == 0 {
				select {
				case <-disrupted:
				case <-ctx.Done():
				}
			}
			token, err := s.buy(ctx, id, reply)
			if err != nil {
				t.Errorf("%s: %v", id, err)
				cancel()
			}
			tokens[place] = token
		})
	}
	disrupt(s)
	close(disrupted)
	buyers.Wait()
	if !slices.IsSorted(tokens) {
		t.Errorf("the tokens are not in the order of the queue: %v", tokens)
	}
}

func (s balancedSale) signal(member *fleet.Node, signal syscall.Signal) {
	s.t.Helper()
	if err := member.Signal(signal); err != nil {
		s.t.Fatal(err)
	}
}

// interrupt signals a member while polls are in progress there.
func (s balancedSale) interrupt(member *fleet.Node, signal syscall.Signal) {
	s.t.Helper()
	s.awaitRequestsAt(fmt.Sprint("member", member.Slot+1))
	s.signal(member, signal)
}

func (s balancedSale) killLeader() {
	s.interrupt(awaitLeaderBut(s.t, s.cluster, nil), syscall.SIGKILL)
}

func (s balancedSale) freezeLeader() {
	s.interrupt(awaitLeaderBut(s.t, s.cluster, nil), syscall.SIGSTOP)
}

func (s balancedSale) freezeFollower() {
	leader := awaitLeaderBut(s.t, s.cluster, nil)
	s.interrupt(s.cluster.Members[(leader.Slot+1)%3], syscall.SIGSTOP)
}

// pause freezes all members. Once every check has failed, and requests still reach each member, it
// resumes those given.
func (s balancedSale) pause(resumed []*fleet.Node) {
	for _, member := range s.cluster.Members {
		s.signal(member, syscall.SIGSTOP)
	}
	for _, member := range s.cluster.Members {
		s.awaitDown(fmt.Sprint("member", member.Slot+1))
	}
	for _, member := range s.cluster.Members {
		s.awaitRequestsAt(fmt.Sprint("unchecked", member.Slot+1))
	}
	for _, member := range resumed {
		s.signal(member, syscall.SIGCONT)
	}
}

func (s balancedSale) pauseAll() { s.pause(s.cluster.Members) }

func (s balancedSale) pauseAllAndResumeTwo() { s.pause(s.cluster.Members[1:]) }

func TestBalancerKeepsTheWaitersPlaces(t *testing.T) {
	slow.Test(t)
	program, err := daemon.Build(t.Context(), "github.com/ticketing-go/ticketing/cmd/ticketingd", t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		disrupt func(balancedSale)
		withTLS bool
	}{
		"leader killed":           {disrupt: balancedSale.killLeader},
		"leader frozen":           {disrupt: balancedSale.freezeLeader},
		"follower frozen":         {disrupt: balancedSale.freezeFollower},
		"all paused":              {disrupt: balancedSale.pauseAll},
		"all paused, two resumed": {disrupt: balancedSale.pauseAllAndResumeTwo},
		"leader frozen, with TLS": {disrupt: balancedSale.freezeLeader, withTLS: true},
		"all paused, with TLS":    {disrupt: balancedSale.pauseAll, withTLS: true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			startBalancedSale(t, program, c.withTLS).sellThrough(c.disrupt)
		})
	}
}
