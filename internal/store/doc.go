// Package store is what a node keeps: the log, votes and snapshots of a member's Raft, in memory or in a data directory, and
// beside them the member's identity; and the token file of a node alone. It decides what is on disk when a call returns,
// and whether a directory may be gone on from. It refuses to know what a record says, who leads, and who the peers are
// whose names it keeps.
//
// Raft's goroutines call a State. A Dir and a TokenFile have one user at a time.
package store
