package audit

import (
	"os"
	"slices"
	"sync/atomic"
)

// sizeLimit bounds the files of a Log.
type sizeLimit struct {
	bytes   atomic.Int64 // 0: none
	checked string       // the file that was current at the last check; the writer's
}

// LimitSize makes the Log delete its oldest files, so that all take about that many bytes at most. The current file always stays.
// 0 sets no limit. Call it before the first event.
func (l *Log) LimitSize(bytes int64) { l.limit.bytes.Store(bytes) }

// trim makes room for the whole of a file that has just been begun.
func (l *Log) trim() {
	limit := l.limit.bytes.Load()
	if limit == 0 || l.file == nil || l.file.Name() == l.limit.checked {
		return
	}
	l.limit.checked = l.file.Name()

	total := int64(maxFileBytes)
	for _, path := range slices.Backward(Files(l.dir)) {
		info, err := os.Stat(path)
		if err != nil || path == l.file.Name() {
			continue
		}
		total += info.Size()
		if total <= limit {
			continue
		}
		if err := os.Remove(path); err != nil {
			l.log.Warn("cannot delete audit file beyond AUDIT_MAX_MIB", "error", err.Error())
			continue
		}
		l.log.Info("deleted audit file beyond AUDIT_MAX_MIB", "file", path)
	}
}
