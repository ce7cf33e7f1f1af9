// Package launch starts gates and other servers as processes, for tests, drills and benchmarks.
// Options.Log must be nil, and the caller ends each process.
package launch

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

const (
	startTimeout = time.Minute
	lookInterval = 10 * time.Millisecond
)

// Server starts the program that options describe for a free loopback port, and returns when it
// accepts connections there. That is the process's Addr.
func Server(ctx context.Context, options func(port int) (daemon.Options, error)) (*daemon.Process, error) {
	ports, err := daemon.FreePorts(1)
	if err != nil {
		return nil, err
	}
	o, err := options(ports[0].Client)
	if err != nil {
		return nil, err
	}
	return start(ctx, o, func(p *daemon.Process) bool {
		p.Addr = daemon.Loopback(ports[0].Client)
		conn, err := net.DialTimeout("tcp", p.Addr, time.Second)
		return err == nil && conn.Close() == nil
	})
}

// Redis is Server for a Redis or Valkey that saves nothing.
func Redis(ctx context.Context, o daemon.Options) (*daemon.Process, error) {
	return Server(ctx, func(port int) (daemon.Options, error) {
		o.Args = append(o.Args, "--bind", "127.0.0.1", "--port", strconv.Itoa(port), "--save", "")
		return o, nil
	})
}

// start returns the process once it is ready. After an error, which has its log, it has ended.
func start(ctx context.Context, o daemon.Options, isReady func(*daemon.Process) bool) (*daemon.Process, error) {
	p, err := daemon.Start(o)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, startTimeout, daemon.ErrNotReady)
	defer cancel()
	for err == nil && !isReady(p) {
		select {
		case <-p.Exited():
			err = errors.Join(daemon.ErrNotReady, p.EndedByItself())
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-time.After(lookInterval):
		}
	}
	if err != nil {
		p.Kill()
		return nil, fmt.Errorf("cannot start %s: %w: %s", o.Bin, err, p.Log())
	}
	return p, nil
}
