package admin

import (
	"encoding/hex"
	"fmt"
	"time"

	"github.com/ticketing-go/ticketing/peers"
	"github.com/ticketing-go/ticketing/raftglue"
)

// GraceReason is the reason for which a node in a grace is not ready.
func GraceReason(left time.Duration) string {
	seconds := (left + time.Second - 1) / time.Second
	return fmt.Sprintf("grace: no grants for another %d seconds, until earlier leases have expired", seconds)
}

// StatusPage is /status. Its names are part of what operators rely on: they are added to, not changed.
type StatusPage struct {
	Notice      string          `json:"notice"`
	Node        string          `json:"node"`
	Mode        string          `json:"mode"` // single or cluster
	Version     string          `json:"version"`
	Commit      string          `json:"commit,omitempty"`
	Fingerprint string          `json:"identity_fingerprint,omitempty"` // 64 hex digits
	Ready       bool            `json:"ready"`
	Reason      string          `json:"reason,omitempty"` // why not ready
	UptimeS     float64         `json:"uptime_seconds"`
	GraceLeftS  float64         `json:"grace_remaining_seconds"`
	Keys        int             `json:"keys"`
	KeysHeld    int             `json:"keys_held"`
	Waiters     int             `json:"waiters"`
	IdleKeys    int             `json:"idle_keys_with_waiter"` // must be 0
	Connections int             `json:"connections"`
	InFlight    StatusInFlight  `json:"in_flight"`
	GatesClosed []string        `json:"gates_closed"`
	Totals      StatusTotals    `json:"totals"`
	BusyShare   StatusBusyShare `json:"busy_share_since_start"`
	Cluster     *StatusCluster  `json:"cluster,omitempty"`

	ResumableWaiters int                `json:"resumable_waiters"`
	Reservations     StatusReservations `json:"reservations"`
	Semaphores       int                `json:"semaphores"`
	StalledSemaphore string             `json:"stalled_semaphore,omitempty"` // the first by name; leader only
}

// StatusReservations counts reservations by state.
type StatusReservations struct {
	Waiting int `json:"waiting"`
	Offered int `json:"offered"`
	Held    int `json:"held"`
}

// StatusCluster is what a node knows of its cluster. leader is the address by which the members know the leader; on the older
// wires it has others.
type StatusCluster struct {
	*raftglue.Status
	Leader03 string `json:"leader_0_3,omitempty"`
	Leader01 string `json:"leader_0_1,omitempty"`
}

// StatusInFlight are commands that are read and not yet decided.
type StatusInFlight struct {
	Acquires int `json:"acquires"`
	Releases int `json:"releases"`
}

// StatusTotals are what was counted since the start.
type StatusTotals struct {
	Grants      uint64 `json:"grants"`
	Releases    uint64 `json:"releases"`
	NotHeld     uint64 `json:"not_held"`
	Timeouts    uint64 `json:"wait_timeouts"`
	Busy        uint64 `json:"busy"`
	Expiries    uint64 `json:"lease_expiries"`
	Revocations uint64 `json:"revocations"`
	HandOvers   uint64 `json:"hand_overs"`
}

// StatusBusyShare are shares of the time since the start, 0..1.
type StatusBusyShare struct {
	Apply float64   `json:"apply"`
	Loops []float64 `json:"event_loops"`
}

func newStatusPage(s *Numbers, ready bool, reason string) *StatusPage {
	t := &s.Table
	p := &StatusPage{
		Notice: "this node's local view; it may be stale", Node: s.Node, Mode: s.Mode, Version: s.Version,
		Commit: s.Commit, Ready: ready, Reason: reason, UptimeS: s.Uptime.Seconds(), GraceLeftS: s.GraceLeft.Seconds(),
		Keys: t.Keys, KeysHeld: t.Held, Waiters: t.Waiters, IdleKeys: s.IdleKeys, Connections: s.Loops.Connections,
		InFlight: StatusInFlight{s.InFlightAcquires, s.InFlightReleases}, GatesClosed: []string{},
		Totals: StatusTotals{
			Grants: t.Grants, Releases: t.Releases, NotHeld: t.NotHelds, Timeouts: t.Timeouts,
			Busy:     s.busy(),
			Expiries: t.Expiries, Revocations: t.Revocations, HandOvers: t.HandOvers,
		},
		BusyShare: StatusBusyShare{Apply: share(s.TurnBusy, s.Uptime), Loops: []float64{}},

		ResumableWaiters: t.ResumableWaiters, Semaphores: len(s.Semaphores), StalledSemaphore: s.stalledSemaphore(),
		Reservations: StatusReservations{s.Reservations.Waiting, s.Reservations.Offered, s.Reservations.Held},
	}
	if s.Cluster != nil {
		p.Cluster = &StatusCluster{s.Cluster, s.Leader03, s.Leader01}
	}
	if s.Cluster != nil && s.Cluster.Role != "leader" {
		p.Notice += "; only the leader counts waiters and requests: see /status?of=leader"
	}
	if reason == peers.ReasonReplaying || (s.Cluster != nil && s.Cluster.Replaying) {
		p.Notice += "; its figures are not final until it has replayed its log"
	}
	if s.Fingerprint != [32]byte{} {
		p.Fingerprint = hex.EncodeToString(s.Fingerprint[:])
	}
	for _, busy := range s.Loops.Busy {
		p.BusyShare.Loops = append(p.BusyShare.Loops, share(busy, s.Uptime))
	}
	for _, g := range []struct {
		name   string
		closed bool
	}{{"acquires", s.AcquiresGateClosed}, {"keys", t.KeysGateClosed}, {"waiters", t.WaitersGateClosed}} {
		if g.closed {
			p.GatesClosed = append(p.GatesClosed, g.name)
		}
	}
	return p
}

// busy is how many requests were rejected as busy, for whatever reason.
func (n *Numbers) busy() uint64 {
	t := &n.Table
	return n.BusyInFlight + t.BusyKeys + t.BusyWaiters + t.BusyKeyWaiters + t.BusyResumable + t.BusySpent + t.BusyGrace +
		n.Reservations.Busy + n.Reservations.DirectAcquires
}

func share(part, whole time.Duration) float64 {
	if whole <= 0 {
		return 0
	}
	return part.Seconds() / whole.Seconds()
}
