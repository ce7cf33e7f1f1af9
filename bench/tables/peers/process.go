package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/load"
)

const upWithin = 30 * time.Second

// process is a peer's server.
type process struct{ *daemon.Process }

func (p process) kill() {
	if p.Process != nil {
		p.Kill()
	}
}

// await repeats check until it succeeds. After upWithin, it returns the last error.
func await(ctx context.Context, check func() error) error {
	ctx, cancel := context.WithTimeout(ctx, upWithin)
	defer cancel()
	for {
		err := check()
		if err == nil || ctx.Err() != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

var versionNumber = regexp.MustCompile(`\d+(\.\d+)+`)

// versionOf returns what scripts/peers has recorded of a program, or "".
func versionOf(programs, bin string) string {
	version, _ := os.ReadFile(filepath.Join(programs, filepath.Base(bin)+".version"))
	return strings.TrimSpace(string(version))
}

// settling is how long a peer may take until each client has been granted a key once. What is measured before that is void: it shows a start.
const settling = 4 * time.Second

// oneThread is for the load generator, which has one goroutine: the servers need the cores.
func oneThread(run func() (load.Result, error)) (load.Result, error) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	return run()
}

// talk measures with the load generator, on connections that are opened for this alone.
func talk(target load.Target, conns int, s load.Speaker, d time.Duration) (load.Result, error) {
	connect := func(target load.Target, conns int) (*load.Talk, error) { return load.TalkTo(target, conns, s) }
	return talkThrough(connect, target, conns, d)
}

// talkThrough is talk for a load that opens its own connections.
func talkThrough(connect func(load.Target, int) (*load.Talk, error), target load.Target, conns int, d time.Duration) (load.Result, error) {
	return oneThread(func() (load.Result, error) {
		t, err := connect(target, conns)
		if err != nil {
			return load.Result{}, err
		}
		defer t.Close()
		return t.Run(target.CPU, d/5, d)
	})
}

// silent is for connections on which the client speaks first.
func silent(net.Conn) error { return nil }

// byLibrary marks what a client library has done, on as many threads as there are cores.
const byLibrary = "library"

// loop measures a client library: it runs n clients for d. work is called again and again with the
// client's number; it returns how many locks it had, and may give up when ctx ends.
func loop(n int, server load.CPU, d time.Duration, work func(ctx context.Context, client int) (int, error)) (load.Result, error) {
	var done atomic.Int64
	type moment struct {
		at   time.Duration
		done int64
	}
	last := make([]moment, n) // of each client: when it was done
	waits := make([][]moment, n)
	started := time.Now()
	var measured atomic.Bool
	var all sync.WaitGroup
	errs := make(chan error, n) // one for each
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	for client := range n {
		all.Go(func() { // ends with ctx
			for ctx.Err() == nil {
				did, err := work(ctx, client)
				if err != nil {
					if ctx.Err() == nil {
						errs <- err
					}
					return
				}
				now := moment{done: done.Add(int64(did)), at: time.Since(started)}
				if before := last[client]; measured.Load() && before.at > 0 && did > 0 {
					waits[client] = append(waits[client], moment{now.at - before.at, now.done - int64(did) - before.done})
				}
				last[client] = now
			}
		})
	}
	for start := time.Now(); time.Since(start) < d/2 || done.Load() < int64(n) && time.Since(start) < settling && len(errs) == 0; {
		time.Sleep(10 * time.Millisecond)
	}
	w := load.Window{Server: server}
	err := w.Open()
	before := done.Load()
	measured.Store(true)
	time.Sleep(d)
	r := load.Result{Workload: byLibrary, Grants: uint64(done.Load() - before), AcquireTimes: load.NewHistogram(), GrantsBefore: load.NewHistogram()}
	err = errors.Join(err, w.Close(&r))
	if before < int64(n) {
		r.Void = fmt.Sprintf("%d grants for %d clients when the measurement began", before, n)
	}
	measured.Store(false)
	cancel()
	all.Wait()
	for _, client := range waits {
		for _, wait := range client {
			load.Note(r.AcquireTimes, wait.at)
			_ = r.GrantsBefore.RecordValue(wait.done) // within the bounds it takes all
		}
	}
	select {
	case failed := <-errs:
		return r, failed
	default:
		return r, err
	}
}
