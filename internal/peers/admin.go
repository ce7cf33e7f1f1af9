package peers

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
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

func (a Admin) dialer() Dialer { return Dialer{Network: a.Network, Token: a.Token, TLS: a.TLS} }

func (a Admin) ask(peer string, q *Question, timeout time.Duration) (*Reply, error) {
	return a.dialer().Ask(peer, Preface{Slot: -1}, q, timeout)
}

// Init has the node form a cluster of all members in its CLUSTER. firstToken 0: the node chooses; grace in seconds, nil: the longest
// lease that the members' listeners admit if a first token is given, else none.
func (a Admin) Init(firstToken uint64, grace *uint64) (Formed, error) {
	return a.InitWith(Bootstrap{FirstToken: firstToken, Grace: grace})
}

// InitWith is Init with all the choices of a Bootstrap.
func (a Admin) InitWith(b Bootstrap) (Formed, error) {
	r, err := a.ask(a.Peer, b.question(OpInit), AdminTimeout)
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

// Members is what the leader knows of the cluster. It asks the named peers, and the leaders and members that they list, until it
// finds one that leads. If it finds none, it returns the view of the best informed, with the highest token of any member
// of that cluster.
func (a Admin) Members() (Status, error) {
	named := append([]string{a.Peer}, a.Others...)
	var best *Status
	var firstErr error
	asked := map[string]bool{}
	highest := map[ClusterID]uint64{}
	for queue := slices.Clone(named); len(queue) > 0; {
		peer := queue[0]
		queue = queue[1:]
		if asked[peer] {
			continue
		}
		asked[peer] = true
		r, err := a.ask(peer, &Question{Op: OpMembers}, AskTimeout)
		if err != nil || r.Status == nil {
			firstErr = cmp.Or(firstErr, err, errNoStatus)
			continue
		}
		s := r.Status
		if !slices.Contains(named, peer) && s.Cluster != best.Cluster { // another cluster has taken over the address
			continue
		}
		if s.Role == "leader" {
			return *s, nil
		}
		highest[s.Cluster] = max(highest[s.Cluster], s.HighestToken)
		if best == nil || s.informed() > best.informed() {
			best = s
		}
		if r.Leader != "" {
			queue = slices.Insert(queue, 0, r.Leader)
		}
		for _, m := range s.Members {
			queue = append(queue, m.Peer)
		}
	}
	if best == nil {
		return Status{}, firstErr
	}
	best.HighestToken = highest[best.Cluster]
	return *best, nil
}

// informed ranks the views of nodes that do not lead.
func (s *Status) informed() int {
	switch {
	case !s.Formed:
		return 0
	case s.Role == "removed":
		return 1
	case s.LeaderSlot < 0:
		return 2
	}
	return 3
}

var errNoStatus = errors.New("peers: the response has no status")

// Replace gives a slot to the node with this client address, which must be running, and waits until it is a voter.
func (a Admin) Replace(slot int, address string) error {
	return a.atLeader(func(peer string) (*Reply, error) {
		return a.ask(peer, &Question{Op: OpReplace, Slot: slot, Address: address}, AdminTimeout)
	})
}

// ShortenGrace has the grace of a cluster end in that many seconds, and returns when the members have agreed on it.
func (a Admin) ShortenGrace(seconds uint64) error {
	unanswered := false
	return a.atLeader(func(peer string) (*Reply, error) {
		r, err := a.ask(peer, &Question{Op: OpGrace, Grace: &seconds}, AdminTimeout)
		if unanswered && r != nil && strings.HasPrefix(r.Error, graceEndsSooner) {
			return r, nil
		}
		unanswered = unanswered || outcomeUnknown(err)
		return r, err
	})
}

// Parts of two refusals, which members mark in no other way.
const (
	graceEndsSooner = "nothing to shorten"
	knowsNoLeader   = " has no leader"
)

// atLeader is untilSettled, and says so if a failed command may have taken effect.
func (a Admin) atLeader(attempt func(peer string) (*Reply, error)) error {
	unanswered := false
	err := a.untilSettled(func(peer string) (*Reply, error) {
		r, err := attempt(peer)
		unanswered = unanswered || outcomeUnknown(err)
		return r, err
	})
	if err != nil && unanswered {
		return fmt.Errorf("%w (an attempt had no reply and may have taken effect: check `ticketing members`)", err)
	}
	return err
}

// untilSettled asks whoever leads, and again for up to two AdminTimeouts while the answer says that this may help. A peer that
// is down, or part of no cluster, says nothing about the cluster: another one is asked, and only where all are so it is
// given up at once. The other members are asked only when none of the named peers knows a leader, because their
// addresses may not be reachable from here.
func (a Admin) untilSettled(attempt func(peer string) (*Reply, error)) error {
	peers, reserve := a.survey() // read first: the change may stop the only named peer
	found := false               // one that is part of the cluster
	responded := false           // a peer of the list that knows a leader, in this round
	var outside error
	peer := peers[0]
	for end, next := time.Now().Add(2*AdminTimeout), 0; ; {
		r, err := attempt(peer)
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
			leaderless := no != nil && strings.Contains(no.Text, knowsNoLeader)
			responded = responded || (peer == peers[next] && !leaderless)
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

// survey returns the named peers, and the peer addresses of the other members if they can be listed. The named ones start at the
// member that gave the list, so that a silent one before it is not waited for again.
func (a Admin) survey() (named, others []string) {
	named = append([]string{a.Peer}, a.Others...)
	status, err := a.Members()
	if err != nil {
		return named, nil
	}
	for _, member := range status.Members {
		i := slices.Index(named, member.Peer)
		switch {
		case i < 0:
			others = append(others, member.Peer)
		case member.Self:
			named = slices.Concat(named[i:], named[:i])
		}
	}
	return named, others
}
