//go:build !linux

package netlab

import "sync/atomic"

// relay needs TUN devices in namespaces, which only Linux has.
type relay struct{ link atomic.Pointer[Link] }

func startRelay(*Lab, map[string]string, Link) (*relay, error) { return nil, ErrUnable }

func (*relay) close() {}
