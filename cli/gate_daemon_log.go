package cli

import (
	"bytes"
	"io"
	"sync"
)

// daemonLogBytes is how much of the end of a daemon's log is kept.
const daemonLogBytes = 32 << 10

// daemonLog holds back what a daemon writes until it is ready, because a failed start is retried, and reported by its last line.
type daemonLog struct {
	mu   sync.Mutex
	tail []byte
	out  io.Writer // nil until forward
}

// Write implements io.Writer.
func (l *daemonLog) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.tail = append(l.tail, b...)
	l.tail = l.tail[max(0, len(l.tail)-daemonLogBytes):]
	if l.out != nil {
		_, _ = l.out.Write(b) // an error would close the daemon's pipe
	}
	return len(b), nil
}

// forward copies the log to out, from its start.
func (l *daemonLog) forward(out io.Writer) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.out = out
	_, _ = out.Write(l.tail)
}

func (l *daemonLog) lastLine() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	text := bytes.TrimSpace(l.tail)
	return string(text[bytes.LastIndexByte(text, '\n')+1:])
}
