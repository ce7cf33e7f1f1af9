package raftglue

import (
	"errors"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// currentCheckEvery is how often AwaitCurrent looks at the applied index.
const currentCheckEvery = 10 * time.Millisecond

var (
	errLeaderUnknown = errors.New("no leader known")
	errNoMember      = errors.New("the leader does not list this node")
	errBehind        = errors.New("it is behind the leader's log")
)

// AwaitCurrent returns nil once this node stores every entry that was committed before the call. It
// fails if a quorum does not confirm the leader, or if catching up takes longer than peers.MaxLag.
// Ready cannot tell that, because a node that was frozen or cut off does not notice it at once.
func (n *Node) AwaitCurrent() error {
	if n.standalone {
		return nil
	}
	committed, err := n.confirmedCommitIndex()
	if err != nil {
		return err
	}
	late := time.After(peers.MaxLag)
	for n.consensus.Load().raft.AppliedIndex() < committed {
		select {
		case <-time.After(currentCheckEvery):
		case <-late:
			return errBehind
		case <-n.stop:
			return errStopping
		}
	}
	return nil
}

// confirmedCommitIndex returns the commit index of a leader that has just proved that it leads.
func (n *Node) confirmedCommitIndex() (uint64, error) {
	leader := n.leaderPeer()
	if leader == "" {
		return 0, errLeaderUnknown
	}
	// The leader commits an entry before it answers this, which a deposed one cannot do.
	r, err := n.askLeader(leader, &peers.Question{Op: peers.OpIsMember, Inc: n.inc})
	if err != nil {
		return 0, err
	}
	if !r.Yes {
		return 0, errNoMember
	}
	r, err = n.askLeader(leader, &peers.Question{Op: peers.OpMembers})
	if err != nil {
		return 0, err
	}
	if r.Status == nil || r.Status.Role != "leader" {
		return 0, errLeaderUnknown
	}
	return r.Status.CommitIndex, nil
}

// askLeader asks the member at a peer address, which may be this node's own.
func (n *Node) askLeader(leader string, q *peers.Question) (r *peers.Reply, err error) {
	if leader == n.peerAddress {
		r = n.answer(q)
		if r.Error != "" {
			err = &peers.Refused{Text: r.Error}
		}
	} else {
		r, err = n.ask(leader, peers.Incarnation{}, q, max(peers.AskTimeout, 2*n.peerTimeout()))
	}
	if err != nil {
		return nil, fmt.Errorf("cannot confirm the leader: %w", err)
	}
	return r, nil
}
