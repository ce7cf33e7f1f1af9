package cli

import (
	"bytes"
	"os"
	"runtime"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// seclude keeps this program's environment, and so the client token, from processes of the same user, and has what a command
// leaves behind become its children, so that it can collect them.
func seclude() {
	unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0) // without both the command runs as well
	unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
}

// collect takes note of ended processes of a group. The command itself was waited for.
func collect(group int) {
	for group > 1 {
		if pid, err := syscall.Wait4(-group, nil, syscall.WNOHANG, nil); pid <= 0 || err != nil {
			return
		}
	}
}

// startLimit bounds how long an exec is waited for.
const startLimit = 50 * time.Millisecond

// marked are the processes that have mark in their environment, as far as this user may look.
func marked(mark string) (pids []int) {
	proc, err := os.Open("/proc")
	if err != nil {
		return nil
	}
	defer proc.Close()
	names, _ := proc.Readdirnames(-1)
	for _, name := range names {
		if pid, err := strconv.Atoi(name); err == nil {
			if bytes.Contains(environ("/proc/"+name), []byte(mark)) {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// environ is the environment that a process was started with. For an instant within exec there is none yet.
func environ(process string) []byte {
	for began := time.Now(); ; time.Sleep(time.Millisecond) {
		env, err := os.ReadFile(process + "/environ")
		if len(env) > 0 || err != nil || time.Since(began) > startLimit {
			return env
		}
		if args, _ := os.ReadFile(process + "/cmdline"); len(args) > 0 {
			return nil
		}
		if _, err := os.Readlink(process + "/exe"); err != nil { // it has ended, or is the kernel's
			return nil
		}
	}
}

// bring has a group be in the foreground.
func (g *group) bring(id int) error {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var stops, before unix.Sigset_t
	stops.Val[0] = 1 << (unix.SIGTTOU - 1) // for who does this from the background; signal.Ignore could not be undone
	if err := unix.PthreadSigmask(unix.SIG_BLOCK, &stops, &before); err != nil {
		return err
	}
	defer unix.PthreadSigmask(unix.SIG_SETMASK, &before, nil)
	return unix.IoctlSetPointerInt(int(g.tty.Fd()), unix.TIOCSPGRP, id)
}
