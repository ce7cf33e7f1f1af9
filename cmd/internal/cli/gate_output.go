package cli

import (
	"errors"
	"io"
	"log/slog"
	"os"
	"os/signal"
	"reflect"
	"syscall"

	"github.com/ticketing-go/ticketing/internal/logqueue"
)

// withQueuedOutput calls run with a World whose output neither blocks nor ends the process, whatever
// its reader does. It prints the error of run itself, and returns only the exit code.
func (w *World) withQueuedOutput(run func(queued *World) error) error {
	// Unlike signal.Ignore, this is not inherited. It lasts, because a write may still be blocked at the end.
	pipes := make(chan os.Signal, 1) // never read
	signal.Notify(pipes, syscall.SIGPIPE)

	// A single queue keeps the order of the lines in a shared pipe.
	errs := logqueue.New(w.Errs, gateLog(w.Errs))
	out := errs
	if !sameDestination(w.Out, w.Errs) {
		out = logqueue.New(w.Out, gateLog(errs))
	}
	queued := *w
	queued.Out, queued.Errs = out, errs
	err := run(&queued)
	if out != errs {
		out.End()
	}

	failure, hasCode := errors.AsType[exit](err)
	if !hasCode {
		failure = exit{err, exitBad}
	}
	if failure.error == nil {
		errs.End()
		return err
	}
	errs.EndWith("ticketing: " + oneLine(err) + "\n")
	return exit{nil, failure.code}
}

func gateLog(out io.Writer) *slog.Logger { return slog.New(slog.NewTextHandler(out, nil)) }

// sameDestination reports whether a and b are one writer, or descriptors of one file or pipe.
func sameDestination(a, b io.Writer) bool {
	fileA, isFileA := a.(*os.File)
	fileB, isFileB := b.(*os.File)
	if !isFileA || !isFileB {
		return reflect.ValueOf(a).Comparable() && a == b
	}
	infoA, errA := fileA.Stat()
	infoB, errB := fileB.Stat()
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}
