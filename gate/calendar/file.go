package calendar

import (
	"os"
	"time"

	"github.com/ticketing-go/ticketing/internal/input"
)

// File follows a calendar that people edit while it is in force. One goroutine uses it at a time.
type File struct {
	path  string
	apply func(*Calendar) error

	inForce     *Calendar
	inForceText string

	// These describe the latest reading.
	text        string
	opened      *os.File // stays open, so that the file system cannot give its identity to a new file
	overwritten bool     // text has replaced another within the same file, and not by a rename
	err         error
}

// Open reads a file and passes its calendar to apply, as Reload does with each later one. If apply
// returns an error, it must have changed nothing. Close the File after use.
func Open(path string, now time.Time, apply func(*Calendar) error) (*File, error) {
	f := &File{path: path, apply: apply}
	_, err := f.read()
	if err == nil {
		err = f.load(now)
	}
	if err != nil {
		f.Close()
		return nil, err
	}
	return f, nil
}

// Reload reads the file again, and applies a new text once it has seen it twice in a row, since a
// writer may be halfway through. It returns an error for as long as the file is missing, broken or
// rejected, and the previous calendar then stays in force.
func (f *File) Reload(now time.Time) error {
	settled, err := f.read()
	switch {
	case err != nil:
		f.err = err
	case f.text == f.inForceText:
		f.err = nil
	case settled:
		f.err = f.load(now)
	}
	return f.err
}

// Close releases the file.
func (f *File) Close() {
	_ = f.opened.Close() // which may be nil, and was only read
}

// read reports whether the text is the same as at the previous reading.
func (f *File) read() (settled bool, err error) {
	opened, err := os.Open(f.path)
	if err != nil {
		return false, err
	}
	sameFile := isSameFile(f.opened, opened)
	f.Close()
	f.opened = opened

	text, err := input.ReadText(f.path)
	settled = err == nil && text == f.text
	f.overwritten = sameFile && (f.overwritten || !settled)
	f.text = text
	return settled, err
}

func isSameFile(a, b *os.File) bool {
	infoA, errA := a.Stat()
	infoB, errB := b.Stat()
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

func (f *File) load(now time.Time) error {
	next, err := Parse(f.path, f.text, now)
	if err != nil {
		return err
	}
	if f.inForce != nil {
		if err := checkWhole(next, f.inForce, f.overwritten, now); err != nil {
			return &input.Error{Path: f.path, Line: next.lastLine(), Cause: err.Error()}
		}
	}
	if err := f.apply(next); err != nil {
		return err
	}
	f.inForce, f.inForceText = next, f.text
	return nil
}
