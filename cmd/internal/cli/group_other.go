//go:build unix && !linux

package cli

import (
	"os/signal"
	"syscall"

	"golang.org/x/sys/unix"
)

func seclude() {}

// collect has nothing to do: the system's first process does it.
func collect(int) {}

// marked finds nobody: what leaves the process group is out of reach.
func marked(string) []int { return nil }

// bring has a group be in the foreground.
func (g *group) bring(id int) error {
	if id != g.id {
		signal.Ignore(syscall.SIGTTOU) // which stops who does this from the background
	}
	return unix.IoctlSetPointerInt(int(g.tty.Fd()), unix.TIOCSPGRP, id)
}
