package admin

import (
	"context"
	"net"
	"time"

	"github.com/ticketing-go/ticketing/audit"
	"github.com/ticketing-go/ticketing/eventloop"
	"github.com/ticketing-go/ticketing/locktable"
	"github.com/ticketing-go/ticketing/raftglue"
)

// Source tells the admin pages what goes on. Its methods may be called by several goroutines at once.
type Source interface {
	// Numbers are the state of the moment, or nearly; it never changes afterwards.
	Numbers() Numbers
	// Ready says whether clients should be sent here; if not, why, in one line.
	Ready() (ok bool, reason string)

	// Leads says whether this server decides: always if it is alone.
	Leads() bool
	// Leader opens a connection to the Pages of the member that leads: Visit takes it there.
	Leader(ctx context.Context) (net.Conn, error)
	// WalkKeys shows all active keys, in no order that means anything, a few at a time: show is called while nothing is
	// decided, so it must be quick, and v is borrowed. between, if not nil, is called between two such looks and may take its
	// time; it says whether to go on. false: it did not, or the server has ended.
	WalkKeys(show func(v *locktable.KeyView), between func() bool) bool
	// Changes has all keys that change from now on noted in next (nil: nowhere), and returns what they were noted in before.
	Changes(next *Notes) *Notes
	// Key is one active key with its first waiters, most at most. ok false: it is not active.
	Key(name []byte, most int) (v locktable.KeyView, queue []Waiter, ok bool)
	// Release ends the grant of a token that holds a key, whoever made it, and returns nil when that has committed and the next
	// waiter has the key; note is kept in the record, 256 bytes at most. The error is ErrNotHeld, ErrNotLeading, or says that the
	// release may yet take effect.
	Release(ctx context.Context, key []byte, token uint64, note string) error
	// Connections tells of sessions, one each; zero where it has gone.
	Connections(ctx context.Context, of []locktable.Session) []Connection
}

// Waiter is one place in a queue.
type Waiter struct {
	Session locktable.Session
	Waited  time.Duration
}

// Connection is who is at the other end of a session.
type Connection struct {
	Name    string // as CLIENT_TOKENS_FILE has it; "-": none
	Address string // host:port
}

// Numbers are everything that metrics and status pages show. It holds no secret.
type Numbers struct {
	Node    string // NODE_NAME
	Mode    string // single or cluster
	Version string
	Commit  string
	// Fingerprint is that of the fencing domain (WIRES.md section 3.1); zero: none, the cluster is not formed.
	Fingerprint [32]byte
	Uptime      time.Duration
	GraceLeft   time.Duration // 0: no grace

	MaxResumableWaiters int // 0: resumable acquires have no budget of their own

	// CertificateNotAfter is the end of the client certificate's validity; zero: no TLS.
	CertificateNotAfter time.Time

	Table locktable.Counts
	Waits locktable.Histogram // from acquire to grant, of those that queued
	Holds locktable.Histogram // from grant to release or expiry
	// OldestWait is of the waiter that has waited longest, LongestHold of the key that has been held longest of those that are
	// waited for; zero: nobody waits.
	OldestWait, LongestHold KeyTime
	// IdleKeys counts free keys whose first waiter needs nothing else: it must be 0.
	IdleKeys int

	Records, Entries uint64              // proposed, and the entries in them
	Batches          locktable.Histogram // requests a batch, counted as microseconds
	TurnBusy         time.Duration       // time that somebody had the turn

	InFlightAcquires, InFlightReleases int
	AcquiresGateClosed                 bool
	BusyInFlight                       uint64 // acquires refused by that gate

	Loops eventloop.Stats
	Audit audit.Stats

	Cluster *raftglue.Status // nil in single mode
	// Leader03 and Leader01 are where the leader takes clients of those wires; empty: nowhere, or none is known.
	Leader03, Leader01 string
}

// KeyTime is a key, and for how long something has been so.
type KeyTime struct {
	Key    string
	Time   time.Duration
	Holder string // client name; of a hold alone
}

// metric is one metric of the page: the one place of its name, labels and meaning. docs/OPERATIONS.md has the same table,
// and a test keeps them equal.
type metric struct {
	name   string // without the prefix
	labels []string
	help   string
}

// metricPrefix stands before every metric of ours.
const metricPrefix = "ticketing_"

// Labels that several metrics have.
var (
	byReason = []string{"reason"}
	bySlot   = []string{"slot"}
)

var metrics = []metric{
	{"build_info", []string{"version", "commit"}, "Always 1; what was built."},
	{"uptime_seconds", nil, "Time since the start."},
	{"ready", nil, "1 if /readyz is 200."},
	{"grace_remaining_seconds", nil, "Time until the first grant after a start that may have forgotten holders; 0: no grace."},
	{"tls_certificate_not_after_timestamp_seconds", nil, "End of the client certificate's validity, Unix time; absent without TLS."},

	{"grants_total", nil, "Acquires granted."},
	{"releases_total", nil, "Releases answered R."},
	{"not_held_total", nil, "Releases answered N: the token was gone."},
	{"wait_timeouts_total", nil, "Acquires answered T."},
	{"busy_total", byReason, "Acquires answered B. Reasons: in_flight, keys, waiters (gates), key_waiters (limit of one key), resumable_waiters (their budget), tokens_spent, grace."},
	{"lease_expiries_total", nil, "Leases that ran out."},
	{"revocations_total", nil, "Grants taken back because their A was never handed to the socket layer."},
	{"hand_overs_total", nil, "Keys handed from one holder to the next waiter in one step."},
	{"reaffirms_total", nil, "Acquires and joins sent again that found their own grant."},
	{"places_total", []string{"state"}, "Places that joins have shown: valid, or out_of_range, which counts as none."},
	{"lease_extensions_total", nil, "Leases that clients have extended."},
	{"queued_total", nil, "Acquires that joined a queue."},
	{"keys", nil, "Active keys: held or waited for."},
	{"keys_held", nil, "Keys held."},
	{"waiters", nil, "Acquires that wait."},
	{"resumable_waiters", nil, "Waiting resumable acquires; a key set counts once per key."},
	{"resumable_waiters_limit", nil, "MAX_RESUMABLE_WAITERS in effect; 0 if MAX_WAITERS and MAX_TOTAL_WAITERS apply instead."},
	{"in_flight", []string{"kind"}, "Commands read and not yet decided: acquire, release."},
	{"gate_closed", []string{"gate"}, "1 while a gate is closed: acquires, keys, waiters."},
	{"oldest_wait_seconds", nil, "How long the oldest waiter has waited; 0: nobody waits."},
	{"longest_hold_seconds", nil, "How long the holder has had a key that others wait for, where that is longest; 0: nobody waits."},
	{"idle_keys_with_waiter", nil, "Free keys whose first waiter needs nothing else. Anything but 0 is a bug."},
	{"wait_duration_seconds", nil, "From acquire to grant, of acquires that queued."},
	{"hold_duration_seconds", nil, "From grant to release or expiry."},
	{"apply_batch_requests", nil, "Requests of one loop that are decided together."},
	{"apply_busy_seconds_total", nil, "Time in which requests were decided: its rate is the busy share of the one who decides."},
	{"records_total", nil, "Records proposed; a node alone in memory needs hardly any."},
	{"entries_total", nil, "Entries in them."},

	{"audit_lines_total", nil, "Lines written to the audit; 0 without AUDIT_DIR."},
	{"audit_gaps_total", nil, "Places in the audit where something is missing: the disk was slow or full, this node took over a snapshot, or it was killed while it ran alone."},
	{"audit_behind_seconds", nil, "Age of the oldest event that is not written to the audit yet."},
	{"admin_streams", nil, "Readers of /live and /watch."},

	{"connections", nil, "Client connections that are open."},
	{"connections_unauthenticated", nil, "Those that have not authenticated yet."},
	{"connections_limit", nil, "Most that may be open: MAX_CONNECTIONS, or less where the descriptor limit is lower."},
	{"connections_accepted_total", nil, "Connections taken in."},
	{"connections_authenticated_total", nil, "Connections that passed the handshake."},
	{"connections_closed_total", byReason, "Connections that the server closed. Reasons: over_limit, stopping, evicted (unauthenticated, made room), token_revoked, slow, overrun."},
	{"challenges_held_total", nil, "Challenges held back because of wrong digests from that address."},
	{"handshake_failures_total", byReason, "Connections that ended before they were authenticated."},
	{"frame_faults_total", byReason, "Connections ended by a bad frame."},
	{"back_pressure_total", nil, "Times a connection was not read because it did not take its replies."},
	{"release_pauses_total", nil, "Times a connection was not read because there was no room for its request."},
	{"received_bytes_total", nil, "Bytes read from client sockets."},
	{"sent_bytes_total", nil, "Bytes written to client sockets."},
	{"requests_total", nil, "Requests decoded."},
	{"replies_total", nil, "Replies written."},
	{"undelivered_grants_total", nil, "Grants whose session was gone before the write."},
	{"writes_total", nil, "Writes to client sockets; sent bytes per write is the quotient of the two rates."},
	{"write_replies", nil, "Replies in one write, of writes with any."},
	{"event_loop_busy_seconds_total", []string{"loop"}, "Time a loop spent in callbacks, writes included: its rate is the busy share."},

	{"raft_role", []string{"role"}, "1 for the node's role, 0 for the others: leader, candidate, follower, learner, unformed, removed, stopped."},
	{"raft_term", nil, "Raft's term."},
	{"raft_leader_slot", nil, "Slot of the leader that this node knows; -1: none."},
	{"raft_commit_index", nil, "Last entry known to be committed."},
	{"raft_applied_index", nil, "Last entry applied here."},
	{"raft_last_index", nil, "Last entry in the log."},
	{"raft_log_entries", nil, "Entries kept in the log."},
	{"raft_log_bytes", nil, "Their size."},
	{"raft_entries_since_snapshot", nil, "Entries applied since the last snapshot."},
	{"raft_snapshot_age_seconds", nil, "Age of the newest snapshot kept here; -1: none."},
	{"raft_elections_won_total", nil, "Elections that this node has won."},
	{"raft_records_in_flight", nil, "Records proposed here and not resolved."},
	{"raft_commit_duration_seconds", nil, "From the proposal of a record to its application."},
	{"raft_contact_age_seconds", nil, "Time since the leader was heard, on the leader since a majority was; -1: never."},
	{"raft_member_info", []string{"slot", "client", "incarnation", "state"}, "Always 1; one a member."},
	{"raft_member_live", bySlot, "Leader only: 1 if the member answers."},
	{"raft_member_lag_entries", bySlot, "Leader only: entries that the member was behind when the leader asked it last, and a silent one is behind now."},
}
