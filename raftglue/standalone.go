package raftglue

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/store"
)

// standaloneElection paces a standalone node's periodic checks. Its only election does not wait for it.
const standaloneElection = 200 * time.Millisecond

// StartStandalone runs the durable log in cfg.DataDir with this node as its only voter. The node elects itself, opens no peer
// port and waits out a slow disk. A directory that holds only a token file is migrated; see store.OpenStandalone.
// Of cfg, it uses DataDir, NodeName, Log, Machine and Reads, and for a recovered state FirstToken, AutoToken and MaxLease.
func StartStandalone(cfg Config) (*Node, error) {
	if cfg.DataDir == "" {
		return nil, errors.New("PERSIST=all requires DATA_DIR")
	}
	cfg.Election = standaloneElection
	cfg.plant()
	n := newNode(cfg)
	n.standalone = true
	disk := n.diskOptions()
	if err := n.adoptRecovered(disk); err != nil {
		return nil, err
	}
	dir, st, err := store.OpenStandalone(cfg.DataDir, disk, n.bootstrapStandalone)
	if err != nil {
		return nil, err
	}
	n.dir = dir
	n.assume(&dir.ID)
	if err := n.startConsensus(st, nil); err != nil {
		n.closeDir(st)
		return nil, &store.DirError{Dir: cfg.DataDir, Err: err}
	}
	return n, nil
}

// WaitForSpace makes a standalone node wait out a full disk from now on, as a member always does. Until then it fails, so that
// a start does not hang before it can report why.
func (n *Node) WaitForSpace() { n.consensus.Load().stores.WaitForSpace() }

// assume takes on a standalone node's stored identity.
func (n *Node) assume(id *store.Identity) {
	n.cfg.Self, n.peerAddress = id.Client, id.Client
	n.inc, n.starts, n.seed = id.Incarnation, id.Starts, id.Starts<<32
	n.formation.become(id.Cluster, id.Size, id.Terms)
	n.membership.reads.Store(uint32(n.cfg.Reads))
	n.publish()
}

func (n *Node) bootstrapStandalone(id *store.Identity, st *store.State) error {
	n.assume(id)
	// Only Raft's protocol versions before 3 need a transport here.
	return raft.BootstrapCluster(n.raftConfig(nil), st.Log, st.Stable, st.Snapshots, nil, allVoters([]peers.Member{n.self()}))
}

// electNow starts an election without waiting for the heartbeat timeout: Raft rechecks that timeout when it is lowered.
func (c *consensus) electNow() error {
	return c.reload(func(rc *raft.ReloadableConfig) { rc.HeartbeatTimeout-- })
}

// standaloneReady is Ready for a node without peers.
func (c *consensus) standaloneReady() (bool, string) {
	switch {
	case c.stores.Full():
		return false, FullReason
	case c.stores.Stalled():
		return false, "grants are waiting for the data directory, which is not responding"
	case !c.leading.Load():
		return false, peers.ReasonReplaying
	}
	return true, ""
}
