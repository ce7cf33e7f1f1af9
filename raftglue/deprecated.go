package raftglue

import (
	"github.com/ticketing-go/ticketing/peers"
	"github.com/ticketing-go/ticketing/store"
)

// Admin is the former name of [peers.Admin].
//
// Deprecated: Use [peers.Admin].
type Admin = peers.Admin

// ClusterID is the former name of [peers.ClusterID].
//
// Deprecated: Use [peers.ClusterID].
type ClusterID = peers.ClusterID

// Formed is the former name of [peers.Formed].
//
// Deprecated: Use [peers.Formed].
type Formed = peers.Formed

// Incarnation is the former name of [peers.Incarnation].
//
// Deprecated: Use [peers.Incarnation].
type Incarnation = peers.Incarnation

// Refused is the former name of [peers.Refused].
//
// Deprecated: Use [peers.Refused].
type Refused = peers.Refused

// Terms is the former name of [peers.Terms].
//
// Deprecated: Use [peers.Terms].
type Terms = peers.Terms

// Member is the former name of [peers.MemberStatus].
//
// Deprecated: Use [peers.MemberStatus].
type Member = peers.MemberStatus

// ErrOtherCluster is the former name of [peers.ErrOtherCluster].
//
// Deprecated: Use [peers.ErrOtherCluster].
var ErrOtherCluster = peers.ErrOtherCluster

// ErrOtherIncarnation is the former name of [peers.ErrOtherIncarnation].
//
// Deprecated: Use [peers.ErrOtherIncarnation].
var ErrOtherIncarnation = peers.ErrOtherIncarnation

// ErrPeerToken is the former name of [peers.ErrPeerToken].
//
// Deprecated: Use [peers.ErrPeerToken].
var ErrPeerToken = peers.ErrPeerToken

// ErrStartsFell is the former name of [peers.ErrStartsFell].
//
// Deprecated: Use [peers.ErrStartsFell].
var ErrStartsFell = peers.ErrStartsFell

// PeerAddress is the former name of [peers.PeerAddress].
//
// Deprecated: Use [peers.PeerAddress].
func PeerAddress(client string, offset int) (string, error) { return peers.PeerAddress(client, offset) }

// DirError is the former name of [store.DirError].
//
// Deprecated: Use [store.DirError].
type DirError = store.DirError

// TokenFile is the former name of [store.TokenFile].
//
// Deprecated: Use [store.TokenFile].
type TokenFile = store.TokenFile

// ErrDirInUse is the former name of [store.ErrDirInUse].
//
// Deprecated: Use [store.ErrDirInUse].
var ErrDirInUse = store.ErrDirInUse

// OpenTokenFile is the former name of [store.OpenTokenFile].
//
// Deprecated: Use [store.OpenTokenFile].
func OpenTokenFile(dir string, first uint64) (*TokenFile, error) {
	return store.OpenTokenFile(dir, first)
}
