//go:build !linux

package peers

import "net"

// limitUnacknowledged leaves the limit to the system's retransmission timeout.
func limitUnacknowledged(net.Conn) {}
