package peers

import (
	"crypto/tls"
	"errors"
	"slices"
	"time"
)

// Admin asks nodes to form a cluster and to change its members, as the command line does: over the peer port, with the
// peer token. Its methods may be called by any goroutine.
type Admin struct {
	Peer string // peer address, host:port
	// Others are peers that Members, Replace and Remove ask where Peer is down, or part of no cluster.
	Others []string
	Token  []byte
	TLS    *tls.Config // nil: no TLS between peers

	Network Network // nil: TCP
}

// Formed says what forming a cluster fixed.
type Formed struct {
	Cluster ClusterID `json:"cluster"`
	Terms
}

func (a Admin) ask(peer string, q *Question, timeout time.Duration) (*Reply, error) {
	return Dialer{Network: a.Network, Token: a.Token, TLS: a.TLS}.Ask(peer, Preface{Slot: -1}, q, timeout)
}

// Init has the node form a cluster of all members in its CLUSTER. firstToken 0 is 1; grace in seconds, nil: the longest
// lease that the members' listeners admit if a first token is given, else none.
func (a Admin) Init(firstToken uint64, grace *uint64) (Formed, error) {
	r, err := a.ask(a.Peer, &Question{Op: OpInit, FirstToken: firstToken, Grace: grace}, AdminTimeout)
	if err != nil {
		return Formed{}, err
	}
	return Formed{r.Cluster, r.Terms}, nil
}

// Abandon has the node clear all members' promises, if none is part of a cluster.
func (a Admin) Abandon() error {
	_, err := a.ask(a.Peer, &Question{Op: OpAbandon}, AdminTimeout)
	return err
}

// Members is what the leader, or where none is known the node, knows of the cluster.
func (a Admin) Members() (Status, error) {
	q := &Question{Op: OpMembers}
	r, err := a.ask(a.Peer, q, AskTimeout)
	for _, p := range a.Others {
		if err == nil && r.Status != nil && r.Status.Formed {
			break
		}
		if other, e := a.ask(p, q, AskTimeout); e == nil && other.Status != nil && (other.Status.Formed || err != nil) {
			r, err = other, nil
		}
	}
	if err != nil {
		return Status{}, err
	}
	if r.Leader != "" && r.Leader != a.Peer {
		if l, err := a.ask(r.Leader, q, AskTimeout); err == nil {
			r = l
		}
	}
	if r.Status == nil {
		return Status{}, errNoStatus
	}
	return *r.Status, nil
}

var errNoStatus = errors.New("peers: the response has no status")

// Replace gives a slot to the node with this client address, which must be running, and waits until it is a voter.
func (a Admin) Replace(slot int, address string) error {
	return a.atLeader(&Question{Op: OpReplace, Slot: slot, Address: address})
}

// Remove takes the member in a slot out of the cluster.
func (a Admin) Remove(slot int) error {
	return a.atLeader(&Question{Op: OpRemove, Slot: slot})
}

// ShortenGrace has the grace of a cluster end in that many seconds, and returns when the members have agreed on it.
func (a Admin) ShortenGrace(seconds uint64) error {
	return a.atLeader(&Question{Op: OpGrace, Grace: &seconds})
}

// atLeader asks whoever leads, and again for up to two AdminTimeouts while the answer says that this may help. A peer that
// is down, or part of no cluster, says nothing about the cluster: another one is asked, and only where all are so it is
// given up at once. The other members are asked only when none of the named peers responds as a member, because their
// addresses may not be reachable from here.
func (a Admin) atLeader(q *Question) error {
	peers := append([]string{a.Peer}, a.Others...)
	reserve := a.membersExcept(peers) // read first: the change may stop the only named peer
	found := false                    // one that is part of the cluster
	responded := false                // a peer of the list, in this round
	var outside error
	peer := a.Peer
	for end, next := time.Now().Add(2*AdminTimeout), 0; ; {
		r, err := a.ask(peer, q, AdminTimeout)
		var no *Refused
		switch {
		case err == nil:
			return nil
		case errors.Is(err, errUnreached):
		case r != nil && r.Outside:
			outside = err
		case errors.As(err, &no) && !no.Retry:
			return err
		default:
			found = true
			responded = responded || peer == peers[next]
		}
		if time.Now().After(end) {
			return err
		}
		if r != nil && r.Leader != "" && r.Leader != peer {
			peer = r.Leader
			continue
		}
		if next == len(peers)-1 && !responded {
			peers = append(peers, reserve...)
			reserve = nil
		}
		if next = (next + 1) % len(peers); next == 0 {
			responded = false
			switch {
			case !found && outside != nil:
				return outside
			case !found:
				return err
			}
			<-time.After(200 * time.Millisecond)
		}
		peer = peers[next]
	}
}

// membersExcept returns the peer addresses of the members that are not in named, or nil if the members cannot be listed.
func (a Admin) membersExcept(named []string) []string {
	status, err := a.Members()
	if err != nil {
		return nil
	}
	var others []string
	for _, member := range status.Members {
		if !slices.Contains(named, member.Peer) {
			others = append(others, member.Peer)
		}
	}
	return others
}
