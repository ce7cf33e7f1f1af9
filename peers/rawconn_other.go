//go:build !linux

package peers

import "net"

func withRawIO(c net.Conn) net.Conn { return c }
