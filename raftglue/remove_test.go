package raftglue

import (
	"bytes"
	"context"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// lossyNetwork loses the reply to the first removal, and breaks that connection when meanwhile returns.
type lossyNetwork struct {
	peers.Network
	meanwhile func()
	lost      bool
}

func (n *lossyNetwork) Dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := n.Network.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return &lossyConn{Conn: conn, network: n}, nil
}

type lossyConn struct {
	net.Conn
	network *lossyNetwork
	removes bool
}

func (c *lossyConn) Write(b []byte) (int, error) {
	c.removes = bytes.Contains(b, []byte(`"remove"`))
	return c.Conn.Write(b)
}

func (c *lossyConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.removes || c.network.lost {
		return n, err
	}
	c.network.lost = true
	c.network.meanwhile()
	return 0, io.EOF
}

// succeed starts an empty node at the address of a removed member, and waits until it votes.
func (w *world) succeed(slot int) {
	w.t.Helper()
	w.kill(slot)
	w.start(slot)
	w.within(10*time.Second, "the successor has joined", w.allReady)
}

func (w *world) mustBeMember(slot int) {
	w.t.Helper()
	if _, in := w.led().consensus.Load().seat(w.procs[slot].raftID()); !in {
		w.t.Fatalf("the node in slot %d is no member\n%s", slot, w.describe())
	}
}

func TestRetriedRemovalSparesTheSuccessor(t *testing.T) {
	t.Parallel()
	for name, failover := range map[string]bool{"same leader": false, "new leader": true} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				w := newWorld(t, 3)
				defer w.stopAll()
				w.serve()
				slot := (w.led().slotNow() + 1) % 3
				old := w.procs[slot].inc.String()
				operator := w.operator(w.members)
				network := &lossyNetwork{Network: operator.Network, meanwhile: func() {
					w.succeed(slot)
					if failover {
						_ = w.led().Transfer(t.Context())
					}
				}}
				operator.Network = network
				removed, err := operator.RemoveMember(slot, "")
				if err != nil || !network.lost || removed.Incarnation != old {
					t.Fatalf("removed %+v, %v; a reply was lost: %v", removed, err, network.lost)
				}
				w.mustBeMember(slot)

				if removed, err := operator.RemoveMember(slot, old); removed != nil || err != nil {
					t.Errorf("repeated by name: removed %+v, %v", removed, err)
				}
				var late peers.Incarnation
				_ = late.UnmarshalText([]byte(old))
				if r := w.led().answer(&peers.Question{Op: peers.OpRemove, Slot: slot, Inc: late}); r.Error != "" {
					t.Errorf("a delayed request: %s", r.Error)
				}
				w.mustBeMember(slot)
			})
		})
	}
}

func TestRemovalWithoutAnIncarnationIsRefused(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		slot := (w.led().slotNow() + 1) % 3
		r := w.led().answer(&peers.Question{Op: peers.OpRemove, Slot: slot})
		if r.Retry || !strings.Contains(r.Error, "upgrade the command") {
			t.Errorf("got %+v", r)
		}
		w.mustBeMember(slot)
	})
}

// The operator reaches all members, and names first, or only, one that is cut off from the others.
func TestCommandsFindTheMajority(t *testing.T) {
	t.Parallel()
	for name, named := range map[string]int{"named first": 3, "named alone": 1} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				w := newWorld(t, 3)
				defer w.stopAll()
				w.serve()
				leader := w.led().slotNow()
				cut := (leader + 1) % 3
				w.net.Cut(hostOf(cut), hostOf(leader))
				w.net.Cut(hostOf(cut), hostOf((leader+2)%3))
				w.within(5*time.Second, "it knows no leader", func() bool { return w.procs[cut].leaderPeer() == "" })
				operator := w.operator(slices.Concat(w.members[cut:], w.members[:cut])[:named])
				if s, err := operator.Members(); err != nil || s.Role != "leader" || s.Slot != leader {
					t.Errorf("members: %v\n%s", err, s.String())
				}
				for range 2 {
					if err := operator.Remove(cut); err != nil {
						t.Fatalf("remove: %v", err)
					}
				}
				if table := w.led().consensus.Load().table(); len(table) != 2 {
					t.Errorf("members: %v", table)
				}
			})
		})
	}
}
