package store

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/hashicorp/raft-wal/types"
)

const (
	// zerosAheadBytes are written at a time ahead of the log's end.
	zerosAheadBytes = 256 << 10
	// smallWriteBytes is the largest write for which it pays to write each block twice.
	smallWriteBytes = zerosAheadBytes / 8
)

var zeros [zerosAheadBytes]byte

// tailFile is the segment at the end of the log. raft-wal only appends to it, and reads zeros as its end.
//
// The first write to a preallocated block changes the file's metadata, so its sync commits the file system's journal. tailFile
// writes zeros ahead of the log, so that many small writes share one such commit.
type tailFile struct {
	types.WritableFile
	size     int64 // preallocated bytes; zeros never extend the file
	prepared int64 // all blocks before this offset have been written
	leftover int64 // end of the nonzero bytes that the file had when it was opened; 0 after the first write
	full     *spaceWait
}

// WriteAt implements io.WriterAt.
func (f *tailFile) WriteAt(p []byte, offset int64) (int, error) {
	if err := f.eraseTornWrite(offset); err != nil {
		return 0, err
	}
	// The last write of a segment goes beyond what is preallocated.
	var n int
	err := f.full.write(func() (err error) {
		n, err = f.WritableFile.WriteAt(p, offset)
		return err
	})
	end := offset + int64(n)
	if err == nil && end > f.prepared && n <= smallWriteBytes {
		f.prepared = min(end+zerosAheadBytes, f.size)
		_ = f.writeZeros(end, f.prepared) // a failure, as on a full disk, only costs speed
	}
	return n, err
}

// eraseTornWrite durably erases whatever follows the recovered end of the log. raft-wal would leave it there, and after a later
// crash could take it for the continuation of newer entries. Waiting for the first write leaves a rejected log untouched.
func (f *tailFile) eraseTornWrite(logEnd int64) error {
	if f.leftover > logEnd {
		if err := f.writeZeros(logEnd, f.leftover); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
	}
	f.leftover = 0
	return nil
}

func (f *tailFile) writeZeros(from, to int64) error {
	for ; from < to; from += zerosAheadBytes {
		if _, err := f.WritableFile.WriteAt(zeros[:min(to-from, zerosAheadBytes)], from); err != nil {
			return err
		}
	}
	return nil
}

// OpenWriter implements types.VFS. raft-wal calls it only for the last segment, at startup.
func (f *logFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	size, used, err := measureSegment(filepath.Join(dir, name))
	if err != nil {
		return nil, err
	}
	file, err := f.VFS.OpenWriter(dir, name)
	if err != nil {
		return nil, err
	}
	return &tailFile{WritableFile: file, size: size, leftover: used, full: f.full}, nil
}

// measureSegment returns the size of a file, and the offset that follows its last nonzero byte.
func measureSegment(path string) (size, used int64, err error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, 0, err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return 0, 0, err
	}
	buf := make([]byte, zerosAheadBytes)
	for end := endOfData(file, info.Size()); end > 0; end -= zerosAheadBytes {
		start := max(end-zerosAheadBytes, 0)
		chunk := buf[:end-start]
		if _, err := file.ReadAt(chunk, start); err != nil {
			return 0, 0, err
		}
		if !bytes.Equal(chunk, zeros[:len(chunk)]) {
			return info.Size(), start + int64(len(bytes.TrimRight(chunk, "\x00"))), nil
		}
	}
	return info.Size(), 0, nil
}

// syncRecovered makes the log, votes and snapshots of a data directory durable. A process that was killed between a write and its
// sync leaves data in the page cache only, and its successor would acknowledge that data without writing it again.
//
// If that sync had failed, Linux keeps the data in the cache but never writes it, and later syncs succeed. The cache is therefore
// dropped, so that the node recovers only what the disk has.
func syncRecovered(dir string) error {
	log := filepath.Join(dir, walName)
	paths := append(withSuffix(log, ".wal"),
		filepath.Join(log, walMetaName), log, filepath.Join(dir, ackedName), filepath.Join(dir, snapshotsName))
	for _, path := range paths {
		err := syncDir(path) // it syncs a file just as well
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		dropCache(path)
	}
	return nil
}
