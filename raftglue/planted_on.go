//go:build planted

package raftglue

import (
	diskfiles "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// The faults of this package that can be planted.
const (
	// EmptyVote: an empty process on the address of a dead voter takes connections meant for that one, though it promised
	// nothing, and so votes as it.
	EmptyVote = "empty-vote"
	// VoterLost: the operator is told that a slot has moved as soon as a leader has heard of it. Whom he then stops was the
	// slot's voter still, and whoever was to follow is not taken in any more.
	VoterLost = "voter-lost"
	// SyncSkipped: a new segment of the log is synced only once.
	SyncSkipped = "sync-skipped"
	// EarlyAck: Raft sees a follower's acknowledgment before the leader's own sync has ended.
	EarlyAck = "early-ack"
)

var plantedFault string

// Plant chooses the fault of a build with the tag planted, by its name, and says whether there is one of that name. Call it
// before Start.
func Plant(name string) bool {
	if name != EmptyVote && name != VoterLost && name != SyncSkipped && name != EarlyAck {
		return false
	}
	plantedFault = name
	return true
}

func (c *Config) plant() {
	if plantedFault == EmptyVote && c.judge == nil {
		c.judge = judgeNobody
	}
	if plantedFault == SyncSkipped {
		c.files = unsyncedFiles{diskfiles.New()}
	}
}

func acknowledgesEarly() bool { return plantedFault == EarlyAck }

type unsyncedFiles struct{ types.VFS }

// Create implements types.VFS.
func (f unsyncedFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := f.VFS.Create(dir, name, size)
	return &unsyncedFile{WritableFile: file}, err
}

type unsyncedFile struct {
	types.WritableFile
	synced bool
}

// Sync implements types.WritableFile. The first sync keeps the cluster's configuration, so that it can start again.
func (f *unsyncedFile) Sync() error {
	if f.synced {
		return nil
	}
	f.synced = true
	return f.WritableFile.Sync()
}

// movedUntrue says that a slot is said to have moved which has not.
func movedUntrue() bool { return plantedFault == VoterLost }

// judgeNobody is judge without the incarnation meant and, for Raft, without the promise.
func judgeNobody(n *Node, p *peers.Preface) peers.Verdict {
	meant := p.Meant
	p.Meant = n.inc
	if p.Kind == peers.KindRaft {
		n.joinUnasked(p.Cluster)
	}
	v := n.judge(p)
	if meant != (peers.Incarnation{}) {
		v.Own = meant
	}
	return v
}

func (n *Node) joinUnasked(c peers.ClusterID) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f := &n.formation
	if f.formed || f.promised != nil || f.join(c, f.slot, len(f.members), peers.Terms{FirstToken: 1}) != nil {
		return
	}
	// A failure to enter is the node's.
	_ = n.enter(nil)
}
