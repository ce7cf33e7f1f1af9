package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"log/slog"
	"net"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"go.etcd.io/etcd/client/v3/concurrency"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/internal/slow"
	"github.com/ticketing-go/ticketing/client"
)

// sited is a durable cluster with default settings on a slow.Site, and its client for Go. The client knows the members' IP addresses.
type sited interface {
	slow.Cluster
	startAt(ctx context.Context, site *slow.Site, dir string) error
	stop() // also after a start that failed
	lock(ctx context.Context, key string, granted func())
	exited() bool
}

// sitedOurs is Ticketing.
type sitedOurs struct {
	slow.Fleet
	bin    string
	broker *client.Broker
}

func (o *sitedOurs) startAt(ctx context.Context, site *slow.Site, dir string) (err error) {
	o.Fleet.Fleet, err = fleet.New(fleet.Options{Bin: o.bin, Nodes: siteMembers, Dir: dir, Durable: true,
		Env: []string{"ADMIN_TOKEN=" + rand.Text()}, Host: site.Host, Prefix: site.Prefix, Name: site.Name})
	if err != nil {
		return err
	}
	var names []string
	addresses := map[string]string{}
	for _, n := range o.Nodes {
		names = append(names, n.Advertised())
		addresses[n.Advertised()] = n.Addr
		if err := site.Mount(n.DataDir()); err != nil {
			return err
		}
	}
	if err := o.Start(ctx); err != nil {
		return err
	}
	dial := func(ctx context.Context, network, name string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, network, addresses[name])
	}
	o.broker, err = client.Open(strings.Join(names, ","), client.Token(o.Token), client.Dialer(dial), client.Logger(slog.New(slog.DiscardHandler)))
	return err
}

func (o *sitedOurs) stop() {
	if o.broker != nil {
		_ = o.broker.Close()
	}
	if o.Fleet.Fleet != nil {
		o.Kill()
	}
}

func (o *sitedOurs) lock(ctx context.Context, key string, granted func()) {
	ticket, err := o.broker.Acquire(ctx, key, client.Wait(resumeWithin), client.Lease(30*time.Second), client.Work(time.Second))
	if err != nil {
		return
	}
	granted()
	_ = ticket.Release(ctx) // the key is never used again
}

func (o *sitedOurs) exited() bool { return len(o.Ended()) > 0 }

// sitedEtcd is etcd.
type sitedEtcd struct{ etcd }

func (e *sitedEtcd) startAt(ctx context.Context, site *slow.Site, dir string) error {
	members := make([]etcdMember, siteMembers)
	for i := range members {
		members[i] = etcdMember{ports: daemon.Ports{Client: 2379, Peer: 2380}, host: site.Host(i), hostName: site.Name(i),
			data: filepath.Join(dir, fmt.Sprint("n", i)), prefix: site.Prefix(i)}
		if err := site.Mount(members[i].data); err != nil {
			return err
		}
	}
	return e.launch(ctx, members)
}

func (e *sitedEtcd) lock(ctx context.Context, key string, granted func()) {
	m := concurrency.NewMutex(e.sessions[0], key)
	if m.Lock(ctx) != nil {
		return
	}
	granted()
	_ = m.Unlock(ctx) // the key is never used again
}

func (e *sitedEtcd) exited() bool {
	return slices.ContainsFunc(e.processes, func(p process) bool { return p.EndedByItself() != nil })
}

// FindLeader implements slow.Cluster.
func (e *sitedEtcd) FindLeader() (member int, found bool) {
	member = slices.IndexFunc(e.clients[0].Endpoints(), e.leads)
	return member, member >= 0
}

// KillMember implements slow.Cluster.
func (e *sitedEtcd) KillMember(member int) { e.processes[member].kill() }

func (e *sitedEtcd) leads(endpoint string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	status, err := e.clients[0].Status(ctx, endpoint)
	return err == nil && status.Leader == status.Header.MemberId
}

// Signal implements slow.Cluster.
func (e *sitedEtcd) Signal(member int, signal syscall.Signal) {
	_ = e.processes[member].Signal(signal) // exited reports a member that has ended
}
