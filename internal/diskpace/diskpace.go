// Package diskpace writes and frees large files in steps, because each commit waits for all that is ahead of it on its disk.
package diskpace

import (
	"os"
	"time"
)

const (
	stepBytes = 4 << 20
	// StepPause lets commits pass between two steps.
	StepPause = 10 * time.Millisecond
)

// StartWriteback is a variable so that tests can count its calls.
var StartWriteback = startWriteback

// Writeback starts to send the file at Path to the disk after each step, and then sleeps for Pause. It never syncs.
type Writeback struct {
	Path    string
	Pause   time.Duration
	pending int // bytes since the last step
}

// Write counts p as written to the file, and never fails. It suits [io.MultiWriter] and [io.TeeReader].
func (w *Writeback) Write(p []byte) (int, error) {
	w.pending += len(p)
	if w.pending >= stepBytes {
		w.pending = 0
		StartWriteback(w.Path)
		time.Sleep(w.Pause)
	}
	return len(p), nil
}

// Free closes a deleted file, which may be nil. Until hurry returns true, it first shrinks the file in steps, unless anybody else can
// still read it.
func Free(file *os.File, hurry func() bool) {
	for size := unsharedSize(file) - stepBytes; size > 0 && !hurry(); size -= stepBytes {
		_ = file.Truncate(size) // closing frees the rest
		time.Sleep(StepPause)
	}
	_ = file.Close()
}
