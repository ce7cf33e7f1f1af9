package raftglue

import (
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// serverID is the Raft id of a member.
func serverID(m peers.Member) raft.ServerID {
	return raft.ServerID(fmt.Sprintf("%d@%s#%s", m.Slot, m.Client, m.Inc))
}

// serverAddress is the Raft address of a member.
func serverAddress(m peers.Member) raft.ServerAddress { return raftAddress(m.Peer, m.Inc) }

func raftAddress(peer string, inc peers.Incarnation) raft.ServerAddress {
	return raft.ServerAddress(peer + "#" + inc.String())
}

var errBadRaftID = errors.New("raftglue: malformed Raft id or address")

func parseRaftAddress(a raft.ServerAddress) (peer string, inc peers.Incarnation, err error) {
	peer, digits, ok := strings.Cut(string(a), "#")
	if !ok || inc.UnmarshalText([]byte(digits)) != nil {
		return "", inc, errBadRaftID
	}
	return peer, inc, nil
}

func parseMember(s raft.Server) (m peers.Member, err error) {
	slot, rest, ok := strings.Cut(string(s.ID), "@")
	client, digits, ok2 := strings.Cut(rest, "#")
	n, err := strconv.Atoi(slot)
	if !ok || !ok2 || err != nil || n < 0 || m.Inc.UnmarshalText([]byte(digits)) != nil {
		return m, errBadRaftID
	}
	m.Slot, m.Client = n, client
	m.Peer, _, err = parseRaftAddress(s.Address)
	return m, err
}
