package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/tables/checkout/job"
)

const dataHome = "/var/tmp" // unlike /tmp, never a tmpfs

var errLeader = errors.New("the cluster has no steady leader; measure on an idle machine")

// A deployment is a way to run Ticketing. The zero value has no nodes.
type deployment struct {
	name    string
	nodes   int
	durable bool
	program string // in place of this tree's ticketingd
}

var (
	memoryNode   = deployment{name: "node in memory", nodes: 1}
	durableNode  = deployment{name: "durable node", nodes: 1, durable: true}
	durableNodes = deployment{name: "3 durable nodes", nodes: 3, durable: true}
)

// playWithNodes starts the side's nodes for one turn. Idle nodes would take CPU time from the
// turns of the other sides.
func (s *stage) playWithNodes(ctx context.Context, d deployment, shop *program, j job.Job, units int) (outcome, error) {
	dir, err := os.MkdirTemp(dataHome, "ticketing-checkout")
	if err != nil {
		return outcome{}, err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	nodes, err := fleet.New(d.options(filepath.Join(s.programs, "ticketingd"), dir))
	if err != nil {
		return outcome{}, err
	}
	defer nodes.Kill()
	if err := nodes.Start(ctx); err != nil {
		return outcome{}, fmt.Errorf("starting Ticketing: %w", err)
	}
	leader := leaderOf(nodes)
	if leader == nil {
		return outcome{}, errLeader
	}
	j.Ticketing, err = s.prepare(leader, j.Method)
	if err != nil {
		return outcome{}, err
	}
	connect := j
	connect.Connect = true
	if _, err := shop.run(connect); err != nil {
		return outcome{}, err
	}
	o, err := s.play(ctx, shop, j, units)
	if err == nil && leaderOf(nodes) != leader { // the shop has reached it without the network's delay
		return o, errLeader
	}
	return o, err
}

func (d deployment) options(program, dir string) fleet.Options {
	env := []string{"ADMIN_TOKEN=" + rand.Text()}
	if d.nodes == 1 && d.durable {
		env = append(env, "PERSIST=all")
	}
	return fleet.Options{Bin: cmp.Or(d.program, program), Nodes: d.nodes, Dir: dir, Durable: d.durable, Open: true, HTTP: true, Env: env}
}

// leaderOf returns the node that grants, or nil.
func leaderOf(nodes *fleet.Fleet) *fleet.Node {
	if len(nodes.Nodes) == 1 {
		return nodes.Nodes[0]
	}
	return nodes.Leader()
}

// prepare creates the semaphore of a method, and returns the shop's route to the leader.
func (s *stage) prepare(leader *fleet.Node, m job.Method) (address string, err error) {
	if m.Lock == job.Fenced {
		return s.network.route(leader.Addr, new(atomic.Int64))
	}
	_, err = leader.Semaphore(http.MethodPatch, job.Semaphore, fmt.Sprintf(`{"capacity": %d}`, m.Permits))
	if err != nil {
		return "", err
	}
	return s.network.route(leader.HTTP, new(atomic.Int64))
}
