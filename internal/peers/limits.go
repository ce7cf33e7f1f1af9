package peers

import (
	"syscall"
	"time"
)

const (
	// HandshakeTimeout bounds all of a peer connection's opening: TLS, challenge-response, preface (CLUSTER.md).
	HandshakeTimeout = 5 * time.Second
	// maxHandshakes is the number of accepted connections that may be opening at once; one more takes the place of the oldest.
	maxHandshakes = 64
	// maxPeerConns is the number of accepted peer connections; one more is closed. Four peers use about four each.
	maxPeerConns = 256
	// maxMessageBytes bounds one question or answer between peers.
	maxMessageBytes = 64 << 10
	// MaxAddressesBytes bounds Preface.Addresses.
	MaxAddressesBytes = 1024
	// AskTimeout bounds one question to a peer and its answer where nothing shorter is given.
	AskTimeout = 3 * time.Second
	// AdminTimeout bounds a question of the command line that changes something, and its answer.
	AdminTimeout = 30 * time.Second
)

// handshakesAtOnce is maxHandshakes, or one in 32 of the descriptors where there are few: strangers must leave some to the members.
func handshakesAtOnce() int {
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return maxHandshakes
	}
	return int(max(1, min(maxHandshakes, files.Cur/32)))
}
