//go:build !linux

package main

import "syscall"

// nodeAttributes returns none, because only Linux can end a child when its parent is killed.
func nodeAttributes() *syscall.SysProcAttr { return nil }
