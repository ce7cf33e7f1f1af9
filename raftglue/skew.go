package raftglue

import (
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// wallClock is this node's time in nanoseconds since 1970.
func (n *Node) wallClock() int64 { return time.Now().Add(n.cfg.clockAhead).UnixNano() }

// provenSkew returns by how much a peer's clock is ahead, given that it read remote between this node's sent and received. Of all
// values that fit, it is the one closest to zero, so a slow reply is never taken for skew.
func provenSkew(sent, remote, received int64) time.Duration {
	return time.Duration(remote - min(max(remote, sent), received))
}

// noteSkew logs when a member's clock begins or ceases to differ from this leader's, and returns whether it does now.
func (n *Node) noteSkew(id raft.ServerID, skew time.Duration, differed bool) (differs bool) {
	switch {
	case !differed && skew.Abs() >= peers.MaxClockSkew:
		n.log.Warn("a member's clock differs from the leader's; a failover would move the opening of a sale by as much: fix NTP",
			"member", string(id), "ahead", skew.Round(time.Millisecond))
		return true
	case differed && skew.Abs() < peers.MaxClockSkew/2: // lower, so that a clock near the limit is logged once
		n.log.Info("a member's clock agrees with the leader's again", "member", string(id))
		return false
	}
	return differed
}
