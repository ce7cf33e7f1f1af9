// Package logqueue keeps a program from waiting for the reader of its log.
package logqueue

import (
	"bytes"
	"io"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/ticketing-go/ticketing/internal/pause"
)

const (
	// Backlog is how many writes may wait for the reader. Further ones are dropped.
	Backlog = 1024
	// EndTimeout is how long the end of a log waits for the backlog.
	EndTimeout = 250 * time.Millisecond
	// LastLineTimeout is how much longer it waits for the line that says why the program has failed.
	LastLineTimeout = 5 * time.Second
)

// Writer passes writes on in their order, and never blocks or fails. Write is safe for concurrent use.
// Call either End or EndWith, once.
type Writer struct {
	out     io.Writer
	notices *slog.Logger
	writes  chan []byte
	dropped atomic.Uint64 // lines
	quit    chan struct{} // closed when the log ends
	done    chan struct{} // closed when everything has been written after that
}

// New returns a Writer to out. As soon as out accepts a write again, the number of dropped lines is
// logged to notices, which may block.
func New(out io.Writer, notices *slog.Logger) *Writer {
	w := &Writer{out: out, notices: notices, writes: make(chan []byte, Backlog), quit: make(chan struct{}), done: make(chan struct{})}
	go w.run() // ends with quit, or with the process if out blocks forever
	return w
}

// Write implements io.Writer.
func (w *Writer) Write(text []byte) (int, error) {
	select {
	case w.writes <- bytes.Clone(text):
	default:
		w.drop(text)
	}
	return len(text), nil
}

// End waits up to EndTimeout for the backlog, and reports whether it was written. Later writes are lost.
func (w *Writer) End() bool {
	close(w.quit)
	return !pause.For(EndTimeout, w.done)
}

// EndWith is End, followed by a last line. If the reader is slow, the rest of the backlog is dropped in
// favor of that line, which is lost only if the reader does not take it within LastLineTimeout.
func (w *Writer) EndWith(line string) {
	if written := w.End(); !written {
		w.drain(w.drop)
	}
	printed := make(chan struct{})
	go func() { // ends with its write, or with the process
		defer close(printed)
		<-w.done
		w.reportDropped()
		w.write([]byte(line))
	}()
	pause.For(LastLineTimeout, printed)
}

func (w *Writer) run() {
	defer close(w.done)
	for {
		select {
		case text := <-w.writes:
			w.write(text)
			w.reportDropped()
		case <-w.quit:
			w.drain(w.write)
			w.reportDropped()
			return
		}
	}
}

// drain empties the backlog into take.
func (w *Writer) drain(take func(text []byte)) {
	for {
		select {
		case text := <-w.writes:
			take(text)
		default:
			return
		}
	}
}

func (w *Writer) write(text []byte) {
	_, _ = w.out.Write(text) // a log that fails has nowhere to say so
}

func (w *Writer) drop(text []byte) {
	lines := max(bytes.Count(text, []byte{'\n'}), 1)
	w.dropped.Add(uint64(lines))
}

func (w *Writer) reportDropped() {
	if lines := w.dropped.Swap(0); lines > 0 {
		w.notices.Warn("log lines dropped: the log reader is too slow", "lines", lines)
	}
}
