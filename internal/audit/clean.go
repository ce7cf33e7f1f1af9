package audit

import (
	"os"
	"time"
)

// cleanPeriod is between two looks for files that are too old.
const cleanPeriod = time.Hour

// rotateIfOld begins a file for a new grant after a tenth of keep, so that the current one can expire. It must begin with a grant,
// because a start reads only the last file. Under a size limit, trim would delete files that still fit.
func (l *Log) rotateIfOld(token uint64) {
	expires := l.keep != 0 && l.limit.bytes.Load() == 0
	inSequence := token == l.seen.position && token >= l.resumedAt // only one file can show that tokens were skipped, or fell
	if !expires || !inSequence || time.Since(l.begun) <= l.keep/10 {
		return
	}
	l.flush()
	l.sync()
	old := l.file
	if old != nil {
		l.displaced(token) // or the rotation would hide that
	}
	l.begin(l.domain(), token)
	if l.file != old { // otherwise no file could be made, and the old one goes on
		_ = old.Close() // sync has reported any error
	}
}

// clean deletes files in which nothing was written for longer than keep, and has the server's log name each. The one that is
// being written stays, however old it is.
func (l *Log) clean() {
	if l.keep == 0 || l.file == nil || time.Since(l.cleaned) < cleanPeriod {
		return
	}
	l.cleaned = time.Now()
	for _, path := range Files(l.dir) {
		info, err := os.Stat(path)
		if err != nil || path == l.file.Name() || l.cleaned.Sub(info.ModTime()) <= l.keep {
			continue
		}
		if err := os.Remove(path); err != nil {
			l.log.Warn("cannot delete expired audit file", "error", err.Error())
			continue
		}
		l.log.Info("deleted audit file older than AUDIT_DAYS", "file", path, "last_event", info.ModTime().UTC().Format(time.RFC3339))
	}
}
