package peers

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net"
	"strconv"
)

// Incarnation names one life of a member's memory: a process start, or with a data directory all starts from it.
type Incarnation [16]byte

// ClusterID names a fencing domain; made when a cluster is formed.
type ClusterID [16]byte

// String is the incarnation in hex.
func (i Incarnation) String() string { return hex.EncodeToString(i[:]) }

// String is the cluster id in hex.
func (c ClusterID) String() string { return hex.EncodeToString(c[:]) }

// MarshalText is the incarnation in hex.
func (i Incarnation) MarshalText() ([]byte, error) { return []byte(i.String()), nil }

// MarshalText is the cluster id in hex.
func (c ClusterID) MarshalText() ([]byte, error) { return []byte(c.String()), nil }

// UnmarshalText reads 32 hex digits.
func (i *Incarnation) UnmarshalText(b []byte) error { return unhex(i[:], b) }

// UnmarshalText reads 32 hex digits.
func (c *ClusterID) UnmarshalText(b []byte) error { return unhex(c[:], b) }

func unhex(dst, b []byte) error {
	if len(b) != 2*len(dst) {
		return fmt.Errorf("peers: want %d hex digits", 2*len(dst))
	}
	_, err := hex.Decode(dst, b)
	return err
}

// NewIncarnation draws one that nobody has had.
func NewIncarnation() (i Incarnation) { rand.Read(i[:]); return i }

// NewClusterID draws one that no cluster has had.
func NewClusterID() (c ClusterID) { rand.Read(c[:]); return c }

// Member is one seat of the table of members, as Raft's configuration carries it.
type Member struct {
	Slot   int
	Client string // client address, host:port
	Peer   string // peer address, host:port
	Inc    Incarnation
}

// PeerAddress is where a member with this client address takes peers: the same host, the port plus offset.
func PeerAddress(client string, offset int) (string, error) {
	host, port, err := net.SplitHostPort(client)
	if err != nil {
		return "", fmt.Errorf("member %q: want host:port", client)
	}
	p, err := strconv.Atoi(port)
	if err != nil || p < 1 || p+offset > 65535 || p+offset < 1 {
		return "", fmt.Errorf("member %q: peer port %s%+d is outside 1..65535", client, port, offset)
	}
	return net.JoinHostPort(host, strconv.Itoa(p+offset)), nil
}
