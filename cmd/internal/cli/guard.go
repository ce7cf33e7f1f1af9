package cli

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/spf13/cobra"
)

// guard is a process beside ticketing lock. It kills what there is of the command when the pipe to it ends, which is when
// ticketing lock does, however it ends; and when the time it was told is over, which counts if ticketing lock was stopped.
type guard struct {
	mark string // of the command: see group
	cmd  *exec.Cmd
	pipe io.WriteCloser
}

const guardCommand = "guard"

func startGuard() (*guard, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	g := &guard{mark: newMark()}
	g.cmd = exec.Command(self, guardCommand, g.mark)
	g.cmd.Env = []string{}
	g.cmd.SysProcAttr = apart
	if g.pipe, err = g.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	return g, g.cmd.Start()
}

// watch names the group, and how long it may live. The group is 0 if the command has yet to start.
func (g *guard) watch(group int, left time.Duration) {
	millis := max(left.Milliseconds(), 1)         // "0 0" would dismiss the guard
	fmt.Fprintf(g.pipe, "%d %d\n", group, millis) // if the guard is gone, only this process ends the command
}

// dismiss ends the guard. The group has ended before.
func (g *guard) dismiss() {
	fmt.Fprintln(g.pipe, "0 0")
	g.pipe.Close()
	g.cmd.Wait()
}

// guardGroup is the other end. It returns when there is nothing left to guard.
func guardGroup(in io.Reader, mark string) {
	type order struct{ group, millis int }
	orders := make(chan order)
	go func() { // ends with the input, or with this process
		defer close(orders)
		for r := bufio.NewReader(in); ; {
			var o order
			if _, err := fmt.Fscanln(r, &o.group, &o.millis); err != nil {
				return
			}
			orders <- o
		}
	}()
	var now order
	var since time.Time
	for {
		// By the clock on the wall too, which runs on while the machine sleeps; so it looks often.
		over := make(<-chan time.Time)
		if now != (order{}) {
			over = time.After(min(time.Second, max(0, time.Duration(now.millis)*time.Millisecond-longest(since))))
		}
		select {
		case o, open := <-orders:
			if !open { // perhaps before it was told of the group
				(&group{id: now.group, mark: mark}).kill()
				return
			}
			if o == (order{}) {
				return
			}
			now, since = o, time.Now()
		case <-over:
			if longest(since) >= time.Duration(now.millis)*time.Millisecond {
				(&group{id: now.group, mark: mark}).kill()
				now = order{}
			}
		}
	}
}

// longest is the time since then, by whichever clock says more.
func longest(then time.Time) time.Duration {
	now := time.Now()
	return max(now.Sub(then), now.Round(0).Sub(then.Round(0)))
}

func guardCommandOf(w *World) *cobra.Command {
	return &cobra.Command{
		Use: guardCommand, Hidden: true, Args: exactly("MARK"),
		Short: "End the command of ticketing lock if that cannot; started by it",
		Run:   func(_ *cobra.Command, args []string) { guardGroup(w.In, args[0]) },
	}
}
