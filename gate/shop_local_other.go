//go:build !linux

package gate

import "syscall"

func deferPortChoice(_, _ string, _ syscall.RawConn) error { return nil }
