package main

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/tables/clients/turn"
)

// driver runs the callers of one library. It keeps its connections between turns.
type driver interface {
	take(ctx context.Context, o turn.Order) (turn.Tally, error)
	stop()
}

// program is a driver in a process of its own.
type program struct {
	process *exec.Cmd
	orders  io.Writer
	tallies *bufio.Reader
}

func startProgram(command []string, library string) (*program, error) {
	process := exec.Command(command[0], command[1:]...)
	process.Args = append(process.Args, library)
	process.Env = append(os.Environ(), driverSettings()...)
	process.Stderr = os.Stderr
	process.SysProcAttr = daemon.DieWithUs()
	orders, err := process.StdinPipe()
	if err != nil {
		return nil, err
	}
	tallies, err := process.StdoutPipe()
	if err != nil {
		return nil, err
	}
	return &program{process, orders, bufio.NewReader(tallies)}, process.Start()
}

func (p *program) take(ctx context.Context, o turn.Order) (turn.Tally, error) {
	keep := context.AfterFunc(ctx, func() { _ = p.process.Process.Kill() })
	defer keep()
	if _, err := fmt.Fprintln(p.orders, o); err != nil {
		return turn.Tally{}, err
	}
	line, err := p.tallies.ReadString('\n')
	if err != nil {
		return turn.Tally{}, fmt.Errorf("%q has ended: %w", p.process.Args, err)
	}
	return turn.ParseTally(line)
}

func (p *program) stop() {
	_ = p.process.Process.Kill()
	_ = p.process.Wait()
}
