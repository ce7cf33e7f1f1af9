package audit

import (
	"errors"
	"io"
	"os"

	"github.com/ticketing-go/ticketing/internal/durable"
)

// displaced reports whether another program has moved, deleted, replaced or truncated the current
// file. If so, it prepares for a new one, which will begin at the position next.
func (l *Log) displaced(next uint64) bool {
	ours, err := l.file.Stat()
	switch {
	case err == nil && ours.Size() < l.size:
		// No copy need have the last lines, and a reader could not tell if they were all ends.
		l.miss(max(next, 1))
		l.log.Warn("another program has truncated the current audit file; recording a gap, and starting a new file", "file", l.file.Name())
	case l.renamed():
		l.log.Warn("another program has moved or deleted the current audit file; starting a new one", "file", l.file.Name())
	default:
		return false
	}
	_ = durable.MakeDir(l.dir, 0o700) // it may be gone too, and begin reports a failure
	return true
}

// renamed reports whether the current file is known to have lost its name.
func (l *Log) renamed() bool {
	ours, err := l.file.Stat()
	if err != nil {
		return false
	}
	named, err := os.Stat(l.file.Name())
	if err != nil {
		return errors.Is(err, os.ErrNotExist)
	}
	return !os.SameFile(ours, named)
}

// takeBackIfTruncated removes the bytes that were just appended, if the file was truncated between
// the check and the write. No reader would accept them without the file's first line.
func (l *Log) takeBackIfTruncated(written int) bool {
	end, err := l.file.Seek(0, io.SeekCurrent)
	start := end - int64(written)
	return err == nil && start < l.size && l.file.Truncate(start) == nil
}
