package audit

import (
	"errors"
	"io"
	"os"
	"strings"

	"github.com/ticketing-go/ticketing/internal/input"
)

// reopen continues the log after the last event of a file, dropping what a crash left behind that event. A file that another
// program has renamed or reformatted is left untouched, and the log continues in a new one.
func (l *Log) reopen(path, domain string) error {
	begun, hasOwnName := timeInName(path)
	access := os.O_RDONLY
	if hasOwnName {
		access = os.O_RDWR | os.O_APPEND
	}
	file, err := os.OpenFile(path, access, 0o600)
	if err != nil {
		return err
	}
	seen, size, last, err := replay(newScanner(file), &l.written)
	if err != nil {
		return errors.Join(err, file.Close())
	}
	l.seen, l.resumedAt = seen, seen.position
	// Any added or re-encoded byte moves the last event away from where the log wrote it.
	found := make([]byte, len(last))
	if _, err := file.ReadAt(found, size-int64(len(last))); err != nil || string(found) != last || !hasOwnName {
		_ = file.Close()
		l.begin(domain, seen.position)
		return nil
	}
	if err := file.Truncate(size); err != nil {
		return errors.Join(err, file.Close())
	}
	// A killed process may have left its last lines unsynced, and a replay does not write them again.
	l.use(file, size)
	l.begun = begun
	return nil
}

// replay returns how far a file has come, the size of its events as the log writes them, and the last event's line. It adds
// the file's grants to written.
func replay(s *scanner, written *writtenGrants) (seen resume, size int64, last string, err error) {
	seen = resume{tokens: map[uint64]bool{}}
	for {
		e, err := s.next()
		_, isInvalid := errors.AsType[*input.Error](err)
		edited := isInvalid && s.text != "" && !strings.Contains(s.text, "\x00") // a power loss leaves zeros instead
		switch {
		case edited:
			continue // an edit must not cost the events after it
		case isInvalid, errors.Is(err, io.EOF):
			return seen, size, s.line.Text + "\n", nil
		case err != nil:
			return seen, 0, "", err
		}
		size += int64(len(s.line.Text)) + 1
		at := e.position()
		if at > seen.position {
			seen = resume{position: at, tokens: map[uint64]bool{}}
		}
		if e.Event == Grant {
			written.add(&e)
			seen = resume{position: at + 1, tokens: map[uint64]bool{}}
		} else {
			seen.tokens[e.Token] = true
		}
		if e.lacksEvents() {
			seen.gapAt = at
		}
		seen.seq = max(seen.seq, e.Seq)
		seen.waiterSeq = max(seen.waiterSeq, e.WaiterSeq)
		seen.stopped = e.Event == Stop
	}
}
