package raftglue

import (
	"bufio"
	"errors"
	"io"
	"sync/atomic"

	"github.com/hashicorp/raft"
)

// snapshotBufferBytes is the unit in which snapshots are written and read.
const snapshotBufferBytes = 64 << 10

// SnapshotStreamer is an optional interface of a Machine whose state is too large to copy into one buffer. A node uses it
// instead of Machine.Snapshot and Machine.Restore.
type SnapshotStreamer interface {
	// CaptureSnapshot fixes the state after the last Apply, and returns quickly. write is called at most once, concurrently
	// with Apply. release is called afterwards in any case.
	CaptureSnapshot() (write func(io.Writer) error, release func())
	// RestoreSnapshot replaces the replicated state with the snapshot that it reads from r, up to EOF.
	RestoreSnapshot(r io.Reader) error
}

var errStopped = errors.New("raftglue: the server stopped during a snapshot")

// buffered adapts a Machine that does not stream.
type buffered struct{ Machine }

// CaptureSnapshot implements SnapshotStreamer.
func (m buffered) CaptureSnapshot() (write func(io.Writer) error, release func()) {
	content := m.Snapshot()
	return func(w io.Writer) error {
		b := content()
		if b == nil {
			return errStopped
		}
		_, err := w.Write(b)
		return err
	}, func() {}
}

// RestoreSnapshot implements SnapshotStreamer.
func (m buffered) RestoreSnapshot(r io.Reader) error {
	b, err := io.ReadAll(r)
	if err != nil {
		return err
	}
	return m.Restore(b)
}

func (f *fsm) streamer() SnapshotStreamer {
	if s, ok := f.machine.(SnapshotStreamer); ok {
		return s
	}
	return buffered{f.machine}
}

// Snapshot implements raft.FSM.
func (f *fsm) Snapshot() (raft.FSMSnapshot, error) {
	if err := f.unread.Load(); err != nil {
		return nil, *err
	}
	write, release := f.streamer().CaptureSnapshot()
	return capturedState{write, release, &f.snapshotBytes}, nil
}

// Restore implements raft.FSM.
func (f *fsm) Restore(r io.ReadCloser) error {
	defer r.Close()
	f.restoring.Lock()
	defer f.restoring.Unlock()
	if err := f.unread.Load(); err != nil {
		return *err
	}
	var size byteCount
	in := bufio.NewReaderSize(io.TeeReader(r, &size), snapshotBufferBytes)
	format, err := in.Peek(1)
	if err != nil && !errors.Is(err, io.EOF) {
		return err
	}
	err = f.readable(format)
	if err == nil {
		err = f.streamer().RestoreSnapshot(in)
	}
	if err != nil {
		f.halt(err)
		return err
	}
	f.snapshotBytes.Store(int64(size))
	f.configured(nil)
	return nil
}

// capturedState is a snapshot that has yet to be written.
type capturedState struct {
	write   func(io.Writer) error
	release func()
	size    *atomic.Int64 // receives the number of bytes written
}

// Persist implements raft.FSMSnapshot.
func (s capturedState) Persist(sink raft.SnapshotSink) error {
	if i, ok := sink.(*incoming); ok {
		i.own()
	}
	var size byteCount
	out := bufio.NewWriterSize(io.MultiWriter(sink, &size), snapshotBufferBytes)
	if err := s.write(out); err != nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return err
	}
	s.size.Store(int64(size))
	return sink.Close()
}

// Release implements raft.FSMSnapshot.
func (s capturedState) Release() { s.release() }

type byteCount int64

// Write implements io.Writer.
func (c *byteCount) Write(p []byte) (int, error) {
	*c += byteCount(len(p))
	return len(p), nil
}
