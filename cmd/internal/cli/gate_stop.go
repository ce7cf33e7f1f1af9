package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/signal"
	"runtime/debug"
	"slices"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/internal/pause"
)

const (
	// releaseDelay is how long a stopping gate keeps its server and its monitoring port, for the calls in progress. It then frees
	// them for a successor, while its last requests finish.
	releaseDelay = 500 * time.Millisecond

	// handoverTimeout is how long a worker may take to free its ports, after --stop-delay, before it is killed.
	handoverTimeout = 10 * time.Second
	// releasedDescriptor is the pipe that a worker closes once its ports are free.
	releasedDescriptor = 3
)

// stopSignals leave out SIGHUP, which log rotation and a closing terminal send.
var stopSignals = heeded(os.Interrupt, syscall.SIGTERM)

// runGateProcess runs a gate until a signal stops it. A worker outlives this process, so it gets the
// output of direct, which is not queued.
func (w *World) runGateProcess(ctx context.Context, f *gateFlags, direct *World) error {
	debug.SetTraceback("crash")        // a panic's own exit code is exitUsage, after which systemd does not restart
	hangups := make(chan os.Signal, 1) // repeats need no second message
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	stops := make(chan os.Signal, 1) // the first one counts
	signal.Notify(stops, stopSignals...)
	defer signal.Stop(stops)
	if f.handover && !f.worker {
		return direct.runWorker(f, stops)
	}

	dismissed := make(chan struct{})
	if f.worker {
		syscall.CloseOnExec(releasedDescriptor)
		f.released = os.NewFile(releasedDescriptor, "released")
		go func() { // ends when the parent closes the pipe or dies
			_, _ = io.Copy(io.Discard, w.In)
			close(dismissed)
		}()
	}
	leaving := make(chan struct{})
	f.config.Leaving = leaving
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() { // ends with ctx
		defer cancel()
		w.awaitStop(ctx, stops, hangups, dismissed)
		close(leaving)
		if f.stopDelay > 0 && ctx.Err() == nil {
			f.config.Log.Info("stopping after a delay", "delay", f.stopDelay)
			pause.For(f.stopDelay, ctx.Done())
		}
	}()
	if err := w.runGate(ctx, f); ctx.Err() == nil {
		return err
	}
	return nil
}

func (w *World) awaitStop(ctx context.Context, stops, hangups chan os.Signal, dismissed <-chan struct{}) {
	for {
		select {
		case <-hangups:
			w.warnf("SIGHUP is ignored; token files and the CA file reload by themselves, and new flags need a restart")
		case <-stops:
			signal.Stop(stops) // a second signal ends the program at once
			return
		case <-dismissed:
			return
		case <-ctx.Done():
			return
		}
	}
}

// runWorker runs the gate in a child process. systemd starts a successor only after the main process has exited, which would keep
// the port closed during a slow payment. So on SIGINT this process exits as soon as the ports are free, and leaves the worker to
// finish its requests. On SIGTERM it waits for them.
func (w *World) runWorker(f *gateFlags, stops <-chan os.Signal) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	released, workerEnd, err := os.Pipe()
	if err != nil {
		return err
	}
	defer func() { _ = released.Close() }()
	worker := exec.Command(program, slices.Concat(os.Args[1:], []string{"--worker"})...)
	worker.Stdout, worker.Stderr, worker.ExtraFiles = w.Out, w.Errs, []*os.File{workerEnd}
	dismiss, err := worker.StdinPipe()
	if err == nil {
		err = worker.Start()
	}
	if err := errors.Join(err, workerEnd.Close()); err != nil {
		return err
	}
	exited := make(chan error, 1)           // for the one result, which nobody may read
	go func() { exited <- worker.Wait() }() // ends with the worker

	var received os.Signal
	select {
	case err := <-exited:
		return workerError(err)
	case received = <-stops:
	}
	_ = dismiss.Close() // Wait may have closed it
	stuck := time.AfterFunc(f.stopDelay+handoverTimeout, func() { _ = worker.Process.Kill() })
	_, _ = io.Copy(io.Discard, released)
	stuck.Stop()
	if received == os.Interrupt {
		return nil
	}
	return workerError(<-exited)
}

// workerError passes on the exit code of a worker, which has printed its own error.
func workerError(err error) error {
	if e, ok := errors.AsType[*exec.ExitError](err); ok && e.Exited() {
		return exit{nil, e.ExitCode()}
	}
	if err != nil {
		return fmt.Errorf("the gate has crashed: %w", err)
	}
	return nil
}
