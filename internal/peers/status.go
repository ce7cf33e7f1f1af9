package peers

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// MaxLag is the replication lag at which a member stops being ready.
const MaxLag = 3 * time.Second

// MaxClockSkew is the difference from the leader's wall clock at which a member is reported.
const MaxClockSkew = time.Second

// Two of the reasons for which a node is not ready.
const (
	ReasonReplaying     = "replaying the log"
	ReasonChangePending = "a membership change is pending"
)

// NodeStatus is what a node knows of itself and its cluster; it may be stale, as everything that a node says without the
// log. Liveness and lag of members are the leader's, and absent on others.
type Status struct {
	Formed       bool           `json:"formed"`
	Cluster      ClusterID      `json:"cluster"`
	Node         string         `json:"node"`
	Slot         int            `json:"slot"`
	Incarnation  string         `json:"incarnation"`
	Starts       uint64         `json:"starts"` // of this incarnation, with a data directory
	Durable      bool           `json:"durable"`
	Role         string         `json:"role"` // leader, candidate, follower, learner, unformed, removed, stopped
	Term         uint64         `json:"term"`
	LeaderSlot   int            `json:"leader_slot"` // -1: none known
	Leader       string         `json:"leader"`      // its client address; empty: none known
	Size         int            `json:"size"`        // members of the cluster as it was formed
	Members      []MemberStatus `json:"members"`
	CommitIndex  uint64         `json:"commit_index"`
	AppliedIndex uint64         `json:"applied_index"`
	LastIndex    uint64         `json:"last_index"`
	// ChangePending: a learner is on its way, or a change of members since this node's start is not known to have been
	// applied by all live voters.
	ChangePending bool `json:"change_pending"`
	// SinceContact is how long ago this node heard from the leader, as leader: how long ago what a majority has
	// acknowledged was sent. Negative: never.
	SinceContact    time.Duration `json:"since_contact_ns"`
	Elections       uint64        `json:"elections_won"`
	RecordsInFlight int           `json:"records_in_flight"` // proposed here, and not resolved
	LogEntries      int           `json:"log_entries"`
	LogBytes        int           `json:"log_bytes"`
	HighestToken    uint64        `json:"highest_token"`   // applied; over the peer port, a node that replays or has no leader covers its whole log
	SnapshotIndex   uint64        `json:"snapshot_index"`  // 0: none
	SnapshotAge     time.Duration `json:"snapshot_age_ns"` // of the newest kept here; negative: none
	Ready           bool          `json:"ready"`
	Reason          string        `json:"reason"` // why not ready
	// EntriesLost is set if the cluster lacks entries that this node saw committed. The node then takes no further part.
	EntriesLost bool `json:"entries_lost"`
	// Replaying is set until the node has applied the log that it had at its start, or at its election. Meanwhile HighestToken
	// and the figures of its lock table are not final.
	Replaying bool `json:"replaying"`
}

// MemberStatus is one seat of the table of members, as the leader sees it.
type MemberStatus struct {
	Slot        int    `json:"slot"`
	Client      string `json:"client"`
	Peer        string `json:"peer"`
	Incarnation string `json:"incarnation"`
	State       string `json:"state"` // voter or learner
	Leader      bool   `json:"leader"`
	Self        bool   `json:"self"`
	Seen        bool   `json:"seen"` // the leader has looked; only then the rest counts
	Live        bool   `json:"live"`
	Applied     uint64 `json:"applied_index"`
	Lag         uint64 `json:"lag_entries"` // behind the leader's commit index, of a live member when it was asked last
	// LagTime is how long ago the leader committed the oldest entry that a live member has not applied, to about a second.
	LagTime time.Duration `json:"lag_ns"`
	// Reads is the newest version of a record that the member reads.
	Reads uint8 `json:"reads_record_version"`
	// SinceAnswer is how long ago the member answered this leader last. Negative: never.
	SinceAnswer time.Duration `json:"since_answer_ns"`
	// ClockSkew is by how much a live member's wall clock is at least ahead of the leader's, or behind it if negative.
	ClockSkew time.Duration `json:"clock_skew_ns"`
	// ClockKnown is false for a member that is down, or that has not reported its clock.
	ClockKnown bool `json:"clock_known"`
}

// String is the table of members, for a person.
func (s *Status) String() string {
	if !s.Formed {
		return "not ready: " + s.Reason + "\n"
	}
	out := fmt.Sprintf("cluster %s, term %d, commit %d\n", s.Cluster, s.Term, s.CommitIndex)
	out += fmt.Sprintf("%-4s  %-24s  %-7s  %-6s  %-5s  %8s  %s\n", "slot", "client address", "state", "leads", "live", "lag",
		"incarnation")
	for _, m := range s.Members {
		live, lag := "?", "?"
		if m.Seen {
			live, lag = yesNo(m.Live), fmt.Sprint(m.Lag)
		}
		out += fmt.Sprintf("%-4d  %-24s  %-7s  %-6s  %-5s  %8s  %s\n", m.Slot, m.Client, m.State, yesNo(m.Leader), live, lag,
			m.Incarnation)
	}
	for _, m := range s.Members {
		if m.LagTime >= MaxLag {
			out += fmt.Sprintf("slot %d is lagging: %v behind the leader\n", m.Slot, m.LagTime.Truncate(time.Second))
		}
		out += m.skewWarning()
	}
	if old := s.readLess(); len(old) > 0 {
		out += "upgrade incomplete: older versions run in slot " + strings.Join(old, ", ") + "\n"
	}
	out += s.tokenLines()
	if !s.Ready {
		out += "not ready: " + s.Reason + "\n"
	}
	return out
}

// tokenLines states the highest token as final only for a leader that has replayed its log.
func (s *Status) tokenLines() string {
	if s.Replaying && s.LeaderSlot >= 0 {
		return "the highest token is not known until the log has been replayed\n"
	}
	if s.HighestToken == 0 {
		return ""
	}
	lines := fmt.Sprintf("highest token issued: %d\n", s.HighestToken)
	if s.Role != "leader" {
		lines += "that token is not final, because no leader has responded\n"
	}
	return lines
}

// skewWarning is a line about the member's clock, or "" if it agrees with the leader's.
func (m *MemberStatus) skewWarning() string {
	if m.ClockSkew.Abs() < MaxClockSkew {
		return ""
	}
	direction := "ahead of"
	if m.ClockSkew < 0 {
		direction = "behind"
	}
	return fmt.Sprintf("the clock of slot %d is %v %s the leader's: fix NTP\n", m.Slot, m.ClockSkew.Abs().Round(time.Second/10), direction)
}

// readLess are the slots of members that do not read what others do, as the leader has seen them.
func (s *Status) readLess() (slots []string) {
	newest := uint8(0)
	for _, m := range s.Members {
		newest = max(newest, m.Reads)
	}
	for _, m := range s.Members {
		if m.Seen && m.Live && m.Reads < newest {
			slots = append(slots, strconv.Itoa(m.Slot))
		}
	}
	return slots
}

func yesNo(b bool) string {
	if b {
		return "yes"
	}
	return "no"
}
