// Package raftglue makes three or five processes one replicated log. It decides what a Raft entry is, when a record is
// committed, who leads, who is a member and under which identity, and how a cluster is formed (CLUSTER.md). It refuses to
// know clients and wire frames, and what a record says: records are bytes made by package locktable. What is on disk is
// package store's, connections between members are package peers'.
//
// Whoever has the server's turn calls Node.Propose, HeardMajority and the small accessors; none of them blocks. Raft's
// own goroutines call the Machine, which waits for the turn.
//
// # Identity
//
// A process without a data directory has forgotten its votes when it starts again, so it must never be taken for who it
// was: Raft's messages name no target, and an empty process on the old address would vote as the dead voter. Every such
// start makes a fresh incarnation (128 random bits). The Raft id is "slot@client address#incarnation", the Raft address
// "peer host:port#incarnation", so that Raft's own configuration is the table of members; and every peer connection
// opens with {cluster id, incarnation meant, own incarnation}, which the acceptor compares with what it is.
//
// # Goroutines
//
// Node.Stop ends them all: the accept loop and a goroutine for each accepted connection (package peers), the role watcher and
// the futures reader (consensus.go), the changes of members (membership.go), the joiner (join.go), the compactor (compact.go), the
// stall watcher (stall.go) and, with a data directory, the disk watch (package store). Raft adds its own.
package raftglue
