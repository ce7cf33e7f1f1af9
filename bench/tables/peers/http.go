package main

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load"
)

const (
	placeOfHTTP = "creations: written by scripts/peers"
	waitFields  = `"semaphore":"door","idle_seconds":3600`
	waitTerms   = "{" + waitFields + "}"
	adminToken  = "bench-peers-admin-token"
)

var errNoLeader = errors.New("no leader")

// creator is a peer that stores a new record for each HTTP request to its leader.
type creator interface {
	create(conns int, d time.Duration) (load.Result, error)
}

// creators have three nodes each, and both write their logs to the same file system.
func creators(server, programs string) []peer {
	return []peer{&ours{bin: server, nodes: 3, http: true}, etcdGateway{&etcd{programs: programs, nodes: 3}}}
}

func creations() (all []measure) {
	for _, conns := range []int{64, 512} {
		all = append(all, measure{name: fmt.Sprintf("creations/s, %d × 1", conns), run: func(p peer, d time.Duration) (load.Result, error) {
			if c, ok := p.(creator); ok {
				return c.create(conns, d)
			}
			return load.Result{}, errNot
		}})
	}
	return all
}

func withReservations(o fleet.Options) fleet.Options {
	o.HTTP, o.Durable = true, true
	o.Env = append(o.Env, "ADMIN_TOKEN="+adminToken, "MAX_RESERVATIONS=4194304")
	return o
}

func (o *ours) create(conns int, d time.Duration) (load.Result, error) {
	leader := o.fleet.Leader()
	if leader == nil {
		return load.Result{}, errNoLeader
	}
	if _, err := leader.Semaphore(http.MethodPatch, "door", `{"capacity":0}`); err != nil {
		return load.Result{}, err
	}
	target := load.Target{Addr: leader.HTTP, Token: []byte(o.fleet.Token), CPU: o.cpu()}
	return createAt(target, conns, d, http.StatusAccepted, func(id string) (string, string, string) {
		return http.MethodPut, "/v1/reservations/" + id, waitTerms
	})
}

// etcdGateway is etcd used through its JSON gateway.
type etcdGateway struct{ *etcd }

func (etcdGateway) how() string { return "`POST /v3/kv/put` of a new key" }

func (e etcdGateway) create(conns int, d time.Duration) (load.Result, error) {
	ctx, cancel := context.WithTimeout(context.Background(), upWithin)
	defer cancel()
	encode := func(s string) string { return base64.StdEncoding.EncodeToString([]byte(s)) }
	for _, addr := range e.clients[0].Endpoints() {
		if status, err := e.clients[0].Status(ctx, addr); err == nil && status.Leader == status.Header.MemberId {
			return createAt(load.Target{Addr: addr, CPU: e.cpu()}, conns, d, http.StatusOK, func(id string) (string, string, string) {
				return http.MethodPost, "/v3/kv/put", `{"key":"` + encode(id) + `","value":"` + encode(waitTerms) + `"}`
			})
		}
	}
	return load.Result{}, errNoLeader
}

// createAt sends requests whose IDs no earlier run has used.
func createAt(target load.Target, conns int, d time.Duration, status int, request func(id string) (method, path, body string)) (load.Result, error) {
	run := time.Now().UnixNano()
	h := &load.HTTP{Status: status, Request: func(n int) (string, string, string) { return request(fmt.Sprintf("%019d-%016d", run, n)) }}
	return talkThrough(h.Connect, target, conns, d)
}
