package raftglue

import "time"

const (
	// maxUnresolved is the number of records that Raft may hold without having said what became of them; Propose refuses
	// beyond it. Below maxAppendEntries, so that Raft's queue never makes Propose wait.
	maxUnresolved    = 48
	maxAppendEntries = 64
	_                = uint(maxAppendEntries - maxUnresolved - 1)

	// logBytesMax is what the log may hold before a snapshot is taken, trailingBytes what it keeps after that for
	// followers that lag. Together with what arrives while a snapshot is made they stay below 64 MiB: in ten minutes at
	// 400 MB/s on two busy cores that was at most 26 MiB. Both grow with large snapshots; see logBudget.
	logBytesMax   = 32 << 20
	trailingBytes = 16 << 20
	minTrailing   = 64
	maxTrailing   = 1 << 16
	// replayAfterSnapshot is how long a member may take to fetch the entries that were appended while it installed a snapshot.
	replayAfterSnapshot = 5 * time.Second

	// askRoundTrips is how many round trips a question to a peer takes: one each for TCP, TLS and the question, and two for the handshake.
	askRoundTrips = 5

	// caughtUpWithin is how long the last round of catching up of a learner may take (CLUSTER.md).
	caughtUpWithin = time.Second
	// maxWithdrawn is how many withdrawn cluster ids a node remembers, so that a late promise finds it withdrawn.
	maxWithdrawn = 64
)
