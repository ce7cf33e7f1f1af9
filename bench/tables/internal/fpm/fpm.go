// Package fpm runs a pool of PHP-FPM, and requests its pages over FastCGI, as a web server would.
package fpm

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	"github.com/ticketing-go/ticketing/internal/child"
)

const (
	startTimeout = 20 * time.Second
	pollInterval = 20 * time.Millisecond
)

const configuration = `[global]
error_log = %s
[www]
listen = %s
pm = static
pm.max_children = %d
clear_env = no
`

// Pool is a running PHP-FPM. It may be used by several goroutines.
type Pool struct {
	process child.Process
	log     child.Log
	socket  string
}

// Start runs program with its files in dir, and returns when it listens. The workers see env, whose entries are NAME=value.
func Start(ctx context.Context, program, dir string, workers int, env ...string) (*Pool, error) {
	p := &Pool{socket: filepath.Join(dir, "fpm.sock")}
	file := filepath.Join(dir, "fpm.conf")
	text := fmt.Appendf(nil, configuration, filepath.Join(dir, "fpm.log"), p.socket, workers)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		return nil, err
	}
	// OPcache otherwise ignores files that are younger than two seconds.
	cmd := exec.CommandContext(ctx, program, "--nodaemonize", "--force-stderr", "--allow-to-run-as-root", "--fpm-config", file,
		"-d", "opcache.file_update_protection=0")
	cmd.Env = env
	if err := child.StartGroup(&p.process, cmd, &p.log); err != nil {
		return nil, err
	}
	for deadline := time.Now().Add(startTimeout); p.process.Alive() && time.Now().Before(deadline); {
		if _, err := os.Stat(p.socket); err == nil {
			return p, nil
		}
		<-time.After(pollInterval)
	}
	p.Kill()
	return nil, fmt.Errorf("%s has not started:\n%s", program, p.log.String())
}

// Kill ends the pool with its workers.
func (p *Pool) Kill() { p.process.Kill() }

// Stop is like Kill, but lets the pool reap its workers. Where init is slow to reap orphans, that saves seconds.
func (p *Pool) Stop() error { return p.process.Stop() }
