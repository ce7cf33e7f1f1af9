//go:build !linux

package rawio

import (
	"crypto/tls"
	"net"
)

// Wrap returns c.
func Wrap(c net.Conn) net.Conn { return c }

// WrapTLS returns c.
func WrapTLS(c *tls.Conn) net.Conn { return c }

// ReadArrived reads nothing.
func ReadArrived(net.Conn, []byte) (int, error) { return 0, nil }

// ReadsArrived reports false.
func ReadsArrived(net.Conn) bool { return false }

// ClosedByAlert reports false.
func ClosedByAlert(net.Conn) bool { return false }
