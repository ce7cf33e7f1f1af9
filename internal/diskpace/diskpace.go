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

// Hold opens a file that is about to be deleted, so that its space stays allocated until [Free]. It returns nil if it cannot.
func Hold(path string) *os.File {
	file, _ := os.OpenFile(path, os.O_WRONLY, 0)
	return file
}

// Free closes a file from [Hold]. If nobody else can read it any more, Free first shrinks it in steps, until hurry returns true.
func Free(file *os.File, hurry func() bool) {
	for size := unsharedSize(file) - stepBytes; size > 0 && !hurry(); size -= stepBytes {
		_ = file.Truncate(size) // closing frees the rest
		time.Sleep(StepPause)
	}
	_ = file.Close()
}
