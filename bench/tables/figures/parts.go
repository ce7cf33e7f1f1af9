package main

import (
	"fmt"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
)

const crowdCount = 1000 // waiters of the short queue that the long one is compared with

func target(p *daemon.Process) load.Target {
	return load.Target{Addr: p.Addr, Token: []byte(p.Token), CPU: load.CPUOf(p.PID)}
}

func (c *command) product(env ...string) (*daemon.Process, error) {
	return daemon.StartProduct(daemon.Options{Bin: c.server, Env: env, Token: token})
}

// stopping ends a server and keeps the first error.
func stopping(p *daemon.Process, err *error) {
	if e := p.Stop(); e != nil && *err == nil {
		*err = fmt.Errorf("%w\n%s", e, p.Log())
	}
}
