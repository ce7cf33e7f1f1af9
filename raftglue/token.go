package raftglue

// SetPeerToken replaces Config.PeerToken for new connections; established ones stay open. It is safe for concurrent use.
func (n *Node) SetPeerToken(token []byte) { n.rotatedToken.Store(&token) }

func (n *Node) peerToken() []byte {
	if token := n.rotatedToken.Load(); token != nil {
		return *token
	}
	return n.cfg.PeerToken
}
