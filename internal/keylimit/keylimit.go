// Package keylimit defines the limits of keys, which the wire protocols, the HTTP API and the lock table share.
package keylimit

const (
	// Bytes is the length of the longest key.
	Bytes = 128
	// PerSet is the most keys that are acquired together.
	PerSet = 16
)
