package main

import (
	"errors"
	"strings"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
)

// baseline reads the usage of a daemon whose start has ended. Its admin port answers before its last goroutines exist, but it
// handles a signal only after that.
func baseline(p *daemon.Process) (daemon.Usage, error) {
	if err := p.Signal(syscall.SIGHUP); err != nil {
		return daemon.Usage{}, err
	}
	deadline := time.Now().Add(replyLimit)
	for !strings.Contains(p.Log(), "client tokens reloaded") {
		if time.Now().After(deadline) {
			return daemon.Usage{}, errors.New("the daemon did not reload after SIGHUP")
		}
		time.Sleep(10 * time.Millisecond)
	}
	return p.UsageNow()
}
