package store

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"
)

func TestZerosNeverCoverEntriesOrExtendTheSegment(t *testing.T) {
	const size = 4 << 20
	dir := t.TempDir()
	files := &logFiles{VFS: systemFiles(), deletions: &deletions{}}
	file, err := files.Create(dir, "segment", size)
	must(t, err)
	rnd := rand.New(rand.NewPCG(1, 2))
	var want []byte
	for i := 0; len(want) < size; i++ {
		if i%20 == 19 {
			must(t, file.Sync(), file.Sync(), file.Close())
			file, err = files.OpenWriter(dir, "segment")
			must(t, err)
		}
		p := bytes.Repeat([]byte{byte(i%255 + 1)}, 1+rnd.IntN(2*smallWriteBytes))
		_, err := file.WriteAt(p, int64(len(want)))
		must(t, err)
		want = append(want, p...)
	}
	must(t, file.Close())
	got, err := os.ReadFile(filepath.Join(dir, "segment"))
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("the segment has %d bytes, which differ from the %d appended: %v", len(got), len(want), err)
	}
}

// countingFile counts the writes of zeros, and fails them with err.
type countingFile struct {
	types.WritableFile
	zeroWrites int
	err        error
}

func (f *countingFile) WriteAt(p []byte, _ int64) (int, error) {
	if p[0] != 0 {
		return len(p), nil
	}
	f.zeroWrites++
	return len(p), f.err
}

func TestSmallWritesShareTheirZeros(t *testing.T) {
	for _, c := range []struct {
		name       string
		writeBytes int
		err        error
		want       int
	}{
		{"small writes", 128, nil, 4},
		{"a full disk", 128, syscall.ENOSPC, 4},
		{"large writes", smallWriteBytes + 1, nil, 0},
	} {
		file := &countingFile{err: c.err}
		tail := &tailFile{WritableFile: file, size: 64 << 20}
		for offset := 0; offset < 4*zerosAheadBytes; offset += c.writeBytes {
			_, err := tail.WriteAt(bytes.Repeat([]byte{1}, c.writeBytes), int64(offset))
			must(t, err)
		}
		if file.zeroWrites != c.want {
			t.Errorf("%s: zeros were written %d times, want %d", c.name, file.zeroWrites, c.want)
		}
	}
}

// imagingFiles keeps a copy of the recovered segment from when it was opened, and from each of its syncs.
type imagingFiles struct {
	types.VFS
	path   string
	images [][]byte
}

type imagingFile struct {
	types.WritableFile
	files *imagingFiles
}

func (f *imagingFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	f.path = filepath.Join(dir, name)
	file, err := f.VFS.OpenWriter(dir, name)
	return imagingFile{file, f}, errors.Join(err, f.takeImage())
}

func (f *imagingFiles) takeImage() error {
	image, err := os.ReadFile(f.path)
	f.images = append(f.images, image)
	return err
}

func (f imagingFile) Sync() error { return f.files.takeImage() }

// TestRepeatedTornWrites loses random sectors of the first write after each start.
func TestRepeatedTornWrites(t *testing.T) {
	const sectorBytes = 512
	setSegmentSize(t, 128<<10)
	dir := t.TempDir()
	memberDir(t, dir, 1)
	mark, err := os.ReadFile(filepath.Join(dir, ackedName))
	must(t, err)
	rnd := rand.New(rand.NewPCG(3, 4))
	recovered := uint64(1)
	for round := range uint64(60) {
		files := &imagingFiles{VFS: systemFiles()}
		o := quietDisk(t)
		o.Files = files
		d, st, err := startFrom(dir, o) // verifies every entry
		if err != nil {
			t.Fatalf("start %d: %v", round, err)
		}
		last, err := st.Log.LastIndex()
		if err != nil || last < recovered {
			t.Fatalf("start %d: the log ends at %d, %v; want at least %d", round, last, err, recovered)
		}
		recovered = last
		var batch []*raft.Log
		for i := range 1 + rnd.Uint64N(12) {
			batch = append(batch, &raft.Log{Index: last + 1 + i, Term: round + 1, Data: bytes.Repeat([]byte{byte(round)}, 200)})
		}
		must(t, st.Log.StoreLogs(batch), st.Close(), d.Close())

		before, after := files.images[len(files.images)-2], files.images[len(files.images)-1]
		if durable := bytes.TrimRight(before, "\x00"); !bytes.HasPrefix(after, durable) {
			t.Fatalf("start %d: the write began while the disk had the remains of an earlier one", round)
		}
		for offset := 0; offset < len(after); offset += sectorBytes {
			if rnd.IntN(2) == 0 {
				copy(after[offset:offset+sectorBytes], before[offset:])
			}
		}
		must(t, os.WriteFile(files.path, after, 0o600), os.WriteFile(filepath.Join(dir, ackedName), mark, 0o600))
	}
}
