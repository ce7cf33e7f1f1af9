package server

import (
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/raftglue"
	"github.com/ticketing-go/ticketing/server/internal/admin"
)

// Ready is admin.Source's, and the strictest check. It also fails during any membership change, in a grace period, and with an
// expired peer certificate, which would keep this member from reconnecting after a restart or an election.
func (s *Server) Ready() (ok bool, reason string) {
	graceLeft, ok, reason := s.check((*raftglue.Node).Ready)
	if !ok {
		return false, reason
	}
	if expired := s.expiredPeerCertificate(); expired != "" {
		return false, expired
	}
	if graceLeft > 0 {
		return false, admin.GraceReason(graceLeft)
	}
	return true, ""
}

// settled is for an orchestrator whose one probe decides both routing and restarts. It ignores what would fail on all members at
// once while they serve.
func (s *Server) settled() (ok bool, reason string) {
	_, ok, reason = s.check((*raftglue.Node).Settled)
	return ok, reason
}

// serving is for the load balancer of the HTTP API. In a grace period, buyers still join and poll.
func (s *Server) serving() (ok bool, reason string) {
	_, ok, reason = s.check((*raftglue.Node).Serving)
	return ok, reason
}

// check fails for a node that starts, stops or cannot write, and for one whose Raft node fails ofNode.
func (s *Server) check(ofNode func(*raftglue.Node) (bool, string)) (graceLeft time.Duration, ok bool, reason string) {
	var leading, stopping bool
	var stalled time.Duration
	running := s.decider.call(func() {
		stalled = s.kept.stalled(s.decider.now())
		leading = s.decider.table.Leading()
		stopping = s.decider.stopping
		graceLeft = s.decider.table.GraceLeft(s.decider.now())
	})
	if !running || stopping {
		return 0, false, "stopping"
	}
	if s.node != nil {
		if ok, reason := ofNode(s.node); !ok {
			return 0, false, reason
		}
	} else if !leading {
		return 0, false, "not serving: the data directory cannot be written"
	}
	if stalled > diskPatience {
		return 0, false, s.kept.diskReason(stalled)
	}
	return graceLeft, true, ""
}

// expiredPeerCertificate returns a reason for not being ready, or "".
func (s *Server) expiredPeerCertificate() string {
	if s.peerCerts == nil {
		return ""
	}
	for _, e := range s.peerCerts.Expiries() {
		if time.Now().After(e.NotAfter) {
			return fmt.Sprintf("%s expired at %s: members cannot reconnect; replace it", e.Setting, e.NotAfter.UTC().Format(time.RFC3339))
		}
	}
	return ""
}
