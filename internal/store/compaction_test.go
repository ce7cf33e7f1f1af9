package store

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"
	diskfiles "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// interruptedFiles runs beforeRead, if set, once at the next read of a segment.
type interruptedFiles struct {
	diskfiles.FS
	beforeRead func()
}

type interruptedFile struct {
	types.WritableFile
	files *interruptedFiles
}

func (f *interruptedFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	file, err := f.FS.Create(dir, name, size)
	return interruptedFile{file, f}, err
}

func (f interruptedFile) ReadAt(p []byte, offset int64) (int, error) {
	if interrupt := f.files.beforeRead; interrupt != nil {
		f.files.beforeRead = nil
		interrupt()
	}
	return f.WritableFile.ReadAt(p, offset)
}

func TestEntryCompactedDuringItsReadIsNotFound(t *testing.T) {
	setSegmentSize(t, 4096)
	d, err := Open(t.TempDir(), self, 1)
	must(t, err)
	defer d.Close()
	files := &interruptedFiles{}
	o := quietDisk(t)
	o.Files = files
	st, err := d.Create(o)
	must(t, err)
	defer st.Close()
	for i := range uint64(4) { // each fills a segment
		must(t, st.Log.StoreLog(&raft.Log{Index: i + 1, Term: 1, Data: make([]byte, 5000)}))
	}

	// A reader protects its segments from the next deletion only.
	files.beforeRead = func() { must(t, st.Log.DeleteRange(1, 1), st.Log.DeleteRange(2, 2)) }
	if err := st.Stable.(*diskWatch).read(2, new(raft.Log)); !errors.Is(err, raft.ErrLogNotFound) {
		t.Errorf("got %v, want %v", err, raft.ErrLogNotFound)
	}
}
