package recovery

import (
	"compress/gzip"
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/store"
)

const streamNote = "Copied %s to standard output. Verify the copy where it is kept: ticketingd recover --strict FILE\n"

const sharedStreamWarning = "warning: the file lacks the gate that shares %s, and its secret. To back up both, name a new directory in place of -.\n"

var errGateStream = errors.New("it belongs to a gate, whose secret and files this form would omit: name a new directory in place of -")

var errTerminal = errors.New("a terminal would damage the backup: redirect standard output to a file, and run containers without a TTY")

// backUpToStream is Backup for standard output. It needs neither a quorum nor free space, so it
// leaves the verification to the receiver.
func backUpToStream(ctx context.Context, source string, out, errs io.Writer) error {
	if source == "" {
		return fmt.Errorf("name DIR, or set DATA_DIR: %w", ErrBackupUsage)
	}
	if file, ok := out.(*os.File); ok && isTerminal(file) {
		return errTerminal
	}
	chosen, err := chooseBackup(ctx, source, errs)
	if err != nil {
		return err
	}
	if err := checkStreamable(chosen, errs); err != nil {
		return fmt.Errorf("no backup was made: %w", err)
	}
	write := compressDir
	if chosen.kind == kindArchive {
		write = copyArchive
	}
	written := make(chan error, 1) // room for a result that nobody waits for
	// The goroutine ends with the copy, or with the process if a signal finds it blocked.
	go func() { written <- write(out, chosen.path) }()
	select {
	case err = <-written:
	case <-ctx.Done():
		err = context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("no backup was made: %w", err)
	}
	fmt.Fprintf(errs, streamNote, displayName(chosen.path))
	return nil
}

// checkStreamable refuses what an archive cannot hold, because it has only the files of a node.
func checkStreamable(source listedBackup, errs io.Writer) error {
	if source.kind == kindGate {
		return fmt.Errorf("%s: %w", displayName(source.path), errGateStream)
	}
	if hasGate(source.path) {
		fmt.Fprintf(errs, sharedStreamWarning, displayName(source.path))
	}
	warnOfServerOnly(source.path, "back up", errs)
	if source.kind == kindArchive || source.kind == kindTokens {
		return nil
	}
	return checkLog(source.path)
}

func isTerminal(file *os.File) bool {
	_, err := unix.IoctlGetWinsize(int(file.Fd()), unix.TIOCGWINSZ)
	return err == nil
}

// compressDir writes an archive of a node's data directory.
func compressDir(out io.Writer, dir string) error {
	compressor, _ := gzip.NewWriterLevel(out, gzip.BestSpeed) // the level is valid
	if err := store.WriteArchive(compressor, dir); err != nil {
		return err
	}
	return compressor.Close()
}
