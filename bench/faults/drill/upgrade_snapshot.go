package main

import (
	"bytes"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// entriesBytes is more than any peer message has, other than entries and snapshots.
const entriesBytes = 2000

// upgradeBehind upgrades a follower so late that it needs a snapshot from the old leader. Its reply to the snapshot is lost, and
// its reply to the next entries misses the leader's timeout. It must catch up nevertheless.
func (d *drill) upgradeBehind() error {
	leader, err := d.leader()
	if err != nil {
		return err
	}
	n := d.others(leader)[0]
	if err := n.Stop(); err != nil {
		return err
	}
	if err := d.fleet.Compact(); err != nil {
		return fmt.Errorf("%w: %w", errStall, err)
	}
	n.Bin = ""
	if err := d.catchUpThroughFaults(n); err != nil {
		return fmt.Errorf("slot %d, upgraded behind a snapshot: %w", n.Slot, err)
	}
	return d.restart(n)
}

// catchUpThroughFaults runs n behind a lossyRelay until it has caught up, and stops it again.
func (d *drill) catchUpThroughFaults(n *fleet.Node) error {
	ports, err := daemon.FreePorts(1)
	if err != nil {
		return err
	}
	listener, err := net.Listen("tcp", n.Peer)
	if err != nil {
		return err
	}
	defer listener.Close()
	relay := &lossyRelay{target: fmt.Sprintf("127.0.0.1:%d", ports[0].Peer)}
	go relay.serve(listener) // until the listener closes

	own := d.fleet.Own
	d.fleet.Own = func(n *fleet.Node) (env []string) {
		if own != nil {
			env = own(n)
		}
		return append(env, "PEER_BIND="+relay.target)
	}
	err = n.Start()
	d.fleet.Own = own
	if err != nil {
		return err
	}
	if err := d.awaitCatchUp(n, relay); err != nil {
		return err
	}
	if _, err := d.ready(); err != nil {
		return err
	}
	d.result.notes = append(d.result.notes, fmt.Sprintf("a member caught up despite a lost and a late reply, with %d snapshot transfers",
		relay.snapshots.Load()))
	return n.Stop()
}

// awaitCatchUp waits for both faults, and then until n has applied an entry that was committed after them.
func (d *drill) awaitCatchUp(n *fleet.Node, relay *lossyRelay) error {
	var faultsAt uint64 // a commit index
	for end := time.Now().Add(readyWithin); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		if !relay.delayed.Load() {
			continue
		}
		table, err := d.fleet.Table()
		if err != nil {
			continue
		}
		if faultsAt == 0 {
			faultsAt = table.Commit
		}
		if slices.ContainsFunc(table.Members, func(s fleet.Seat) bool { return s.Slot == n.Slot && s.Applied > faultsAt }) {
			return nil
		}
	}
	return fmt.Errorf("%w: not caught up after %v and %d snapshot transfers", errStall, readyWithin, relay.snapshots.Load())
}

// lossyRelay stands in for a member's peer port. It cuts the connection instead of the reply to the first snapshot, and withholds
// the reply to the first entries after the second.
type lossyRelay struct {
	target    string
	snapshots atomic.Int32
	delayed   atomic.Bool
}

// What becomes of the replies on a connection.
const (
	passReplies = iota
	cutAtReply
	withholdReplies // until the leader gives up
)

func (r *lossyRelay) serve(listener net.Listener) {
	for {
		peer, err := listener.Accept()
		if err != nil {
			return
		}
		go r.relay(peer) // until either side closes
	}
}

func (r *lossyRelay) relay(peer net.Conn) {
	defer peer.Close()
	member, err := net.Dial("tcp", r.target)
	if err != nil {
		return
	}
	defer member.Close()
	var fate atomic.Int32
	go func() { // until either side closes
		defer peer.Close()
		eachRead(member, func(reply []byte) bool {
			if fate.Load() != passReplies {
				return fate.Load() == withholdReplies
			}
			_, err := peer.Write(reply)
			return err == nil
		})
	}()
	carriesSnapshot := false
	eachRead(peer, func(request []byte) bool {
		switch {
		case bytes.Contains(request, []byte("SnapshotVersion")): // a field of Raft's request
			carriesSnapshot = true
			transfers := r.snapshots.Add(1)
			if transfers == 1 {
				fate.Store(cutAtReply)
			}
		case !carriesSnapshot && len(request) > entriesBytes && r.snapshots.Load() > 1:
			first := r.delayed.CompareAndSwap(false, true)
			if first {
				fate.Store(withholdReplies)
			}
		}
		_, err := member.Write(request)
		return err == nil
	})
}

// eachRead passes what it reads to handle, until that returns false or the connection ends.
func eachRead(conn net.Conn, handle func([]byte) bool) {
	buf := make([]byte, 64<<10)
	for {
		n, err := conn.Read(buf)
		if err != nil {
			return
		}
		if !handle(buf[:n]) {
			return
		}
	}
}
