// Command moved moves all members of a cluster, one by one, and then kills the leader. Meanwhile Go, Ruby and HTTP clients each
// hold a key and compete for another, ticketing lock runs a job, and a gate admits buyers. It fails if a lock is lost, a client is
// stranded, or the history breaks a rule.
//
//	go run ./bench/faults/moved -bin ticketingd -cli ticketing [-names]
//
// It follows "Change members" in docs/OPERATIONS.md. Clients that cannot learn the members list the new addresses beforehand, and
// the others never do. With -names, no list changes and no client learns: each member keeps its host name. That needs unshare.
// Run it from the root of the repository, where it finds the Ruby client.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"os"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

const (
	slots = 3
	// patience bounds each step, and each call of a client.
	patience     = time.Minute
	pollInterval = 20 * time.Millisecond
)

type settings struct {
	bin, cli string
	names    bool
	hosts    string // the file behind /etc/hosts, with names
}

func main() {
	runtime.LockOSThread() // a node dies with the thread that started it
	var s settings
	flag.StringVar(&s.bin, "bin", "", "ticketingd")
	flag.StringVar(&s.cli, "cli", "", "ticketing")
	flag.BoolVar(&s.names, "names", false, "members keep their host names")
	flag.StringVar(&s.hosts, "hosts", "", "used by the drill itself: the file that it sees as /etc/hosts")
	flag.Parse()
	if err := run(s); err != nil {
		fmt.Fprintln(os.Stderr, "moved:", err)
		os.Exit(1)
	}
}

func run(s settings) error {
	if s.names && s.hosts == "" {
		return rerunWithOwnHosts()
	}
	dir, err := os.MkdirTemp("", "ticketing-moved-")
	if err != nil {
		return err
	}
	d := &drill{settings: s, dir: dir, adminToken: rand.Text()}
	if err := d.play(); err != nil {
		return fmt.Errorf("%w\nthe logs are in %s", err, dir)
	}
	return os.RemoveAll(dir)
}

type drill struct {
	settings
	dir        string
	adminToken string
	fleet      *fleet.Fleet
}

func (d *drill) play() error {
	if err := d.makeFleet(); err != nil {
		return err
	}
	defer d.fleet.Kill()
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	if err := d.fleet.Start(ctx); err != nil {
		return err
	}
	users := newUsers(d)
	defer users.close()
	if err := users.start(); err != nil {
		return err
	}
	for slot := range slots {
		if err := d.move(slot); err != nil {
			return fmt.Errorf("moving slot %d: %w", slot, err)
		}
		if err := users.awaitProgress(fmt.Sprintf("slot %d has moved", slot)); err != nil {
			return err
		}
	}
	var leader *fleet.Node
	if !await(func() bool { leader = d.fleet.Leader(); return leader != nil }) {
		return errors.New("no member leads")
	}
	leader.Kill()
	if err := users.awaitProgress("the leader was killed"); err != nil {
		return err
	}
	return users.finish()
}

func (d *drill) makeFleet() (err error) {
	o := fleet.Options{
		Bin: d.bin, CLI: d.cli, Dir: d.dir, Nodes: slots, Spares: true, Durable: true, HTTP: true,
		Election: time.Second, Env: []string{"ADMIN_TOKEN=" + d.adminToken},
	}
	if d.names {
		o.Name = hostName
	}
	d.fleet, err = fleet.New(o)
	if err != nil || !d.names {
		return err
	}
	for slot, n := range d.fleet.Members {
		onSecondHost(d.fleet.Nodes[slots+slot], n)
	}
	return d.pointNames()
}

// move gives a slot to its spare node.
func (d *drill) move(slot int) error {
	old, successor := d.fleet.Members[slot], d.fleet.Nodes[slots+slot]
	d.fleet.Members[slot] = successor
	if d.names {
		if err := errors.Join(old.Stop(), d.pointNames(), successor.Start()); err != nil {
			return err
		}
		return d.fleet.Ready(patience)
	}
	if err := successor.Start(); err != nil {
		return err
	}
	var said fleet.Said
	replaced := await(func() bool {
		said = d.fleet.ByList(nil, patience, "members", "replace", strconv.Itoa(slot), successor.Addr).Run()
		return said.Err == nil
	})
	if !replaced || !strings.Contains(said.Errors, "every client and gate lists the node at "+successor.Addr) {
		return fmt.Errorf("members replace must succeed with a reminder; it said %q", said.Errors)
	}
	if err := old.Stop(); err != nil {
		return err
	}
	return d.fleet.Ready(patience)
}

// list returns what a client is given for one listener of the nodes. It has the new addresses only if updated is set.
func (d *drill) list(updated bool, listener func(*fleet.Node) string) string {
	nodes := d.fleet.Nodes[:slots]
	if updated && !d.names {
		nodes = d.fleet.Nodes
	}
	var addrs []string
	for _, n := range nodes {
		addr := listener(n)
		if d.names {
			addr = withHost(addr, hostName(n.Slot))
		}
		addrs = append(addrs, addr)
	}
	return strings.Join(addrs, ",")
}

// await reports whether done becomes true within patience.
func await(done func() bool) bool {
	for end := time.Now().Add(patience); !done(); time.Sleep(pollInterval) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
