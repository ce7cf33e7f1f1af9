package input

// The ports of a node, as messages name them to a user who may have given the wrong one.
const (
	ClientPortName = "client port (BIND, 5225 by default)"
	AdminPortName  = "admin port (ADMIN_BIND, 5280 by default)"
	PeerPortName   = "peer port (the client port plus PEER_PORT_OFFSET, 6225 by default)"
	HTTPPortName   = "HTTP API port (HTTP_BIND, off by default)"
)
