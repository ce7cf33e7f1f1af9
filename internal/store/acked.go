package store

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"path/filepath"
)

// ackedMark says in a file of its own up to which entry the log on disk was acknowledged. The library takes whatever it
// cannot read at the log's end for a write that was cut short, and cuts it off: without the mark a spoilt byte there would
// be a silent loss of what was promised, and a token issued twice.
//
// The mark is raised without an fsync, after the log's own: what a power cut leaves of it is too low, never too high, and
// after the death of the process alone it is exact. It is lowered with one, before entries are deleted. It belongs to
// who writes the log, one operation at a time.
type ackedMark struct {
	file  *os.File
	index uint64
}

const (
	ackedName      = "acked"
	ackedSizeBytes = 12 // index and its checksum; one sector, so that a crash leaves the old or the new one
)

var (
	errMarkMissing = errors.New("it has a log, but " + ackedName + " is missing")
	errMarkSpoilt  = errors.New(ackedName + " is corrupt")
	errLogCut      = errors.New("its log is missing acknowledged entries")
)

// makeAckedMark makes the mark of a log that is to be made; it is on disk before the log.
func makeAckedMark(dir string) error {
	f, err := os.Create(filepath.Join(dir, ackedName))
	if err != nil {
		return err
	}
	m := &ackedMark{file: f}
	return errors.Join(m.set(0), f.Sync(), f.Close(), syncDir(dir))
}

func openAckedMark(dir string) (*ackedMark, error) {
	f, err := os.OpenFile(filepath.Join(dir, ackedName), os.O_RDWR, 0)
	if errors.Is(err, os.ErrNotExist) {
		return nil, errMarkMissing
	} else if err != nil {
		return nil, err
	}
	var b [ackedSizeBytes + 1]byte
	n, err := f.ReadAt(b[:], 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, errors.Join(err, f.Close())
	}
	index, intact := decodeAcked(b[:n])
	if !intact {
		f.Close()
		return nil, errMarkSpoilt
	}
	return &ackedMark{f, index}, nil
}

func decodeAcked(b []byte) (index uint64, intact bool) {
	if len(b) != ackedSizeBytes {
		return 0, false
	}
	return binary.BigEndian.Uint64(b), binary.BigEndian.Uint32(b[8:]) == crc32.Checksum(b[:8], castagnoli)
}

// ackedNothing says whether a directory has a mark and nothing was acknowledged.
func ackedNothing(dir string) bool {
	m, err := openAckedMark(dir)
	if err != nil {
		return false
	}
	m.file.Close()
	return m.index == 0
}

// check holds the end of a log that was opened to the mark.
func (m *ackedMark) check(last uint64) error {
	if last < m.index {
		return fmt.Errorf("%w: it ends at %d, expected %d", errLogCut, last, m.index)
	}
	return nil
}

// raise says that the log is on disk up to an entry.
func (m *ackedMark) raise(index uint64) error {
	if index <= m.index {
		return nil
	}
	return m.set(index)
}

// lower says, on disk, that nothing above an entry counts any more.
func (m *ackedMark) lower(index uint64) error {
	if index >= m.index {
		return nil
	}
	return errors.Join(m.set(index), m.file.Sync())
}

func encodeAcked(index uint64) []byte {
	b := make([]byte, ackedSizeBytes)
	binary.BigEndian.PutUint64(b, index)
	binary.BigEndian.PutUint32(b[8:], crc32.Checksum(b[:8], castagnoli))
	return b
}

func (m *ackedMark) set(index uint64) error {
	if _, err := m.file.WriteAt(encodeAcked(index), 0); err != nil {
		return err
	}
	m.index = index
	return nil
}
