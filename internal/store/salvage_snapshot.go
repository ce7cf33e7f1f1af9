package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// The files of one snapshot. hashicorp/raft's own store cannot read them here, because opening it writes to the directory.
const (
	snapshotMetaName  = "meta.json"
	snapshotStateName = "state.bin"
)

// snapshotDir is a snapshot's directory, with the numbers in its name.
type snapshotDir struct {
	path        string
	term, index uint64
	millis      int64
}

// readSnapshot restores the newest intact snapshot in dir, if there is one.
func (s *Salvaged) readSnapshot(dir string, restore func(io.Reader) error) error {
	snapshots, err := listSnapshots(dir)
	if err != nil {
		s.Damage = append(s.Damage, err)
	}
	for _, snapshot := range snapshots {
		state, err := snapshot.open()
		if err != nil {
			s.Damage = append(s.Damage, fmt.Errorf("the snapshot of entry %d: %w", snapshot.index, err))
			continue
		}
		if err := errors.Join(restore(state), state.Close()); err != nil {
			return fmt.Errorf("the snapshot of entry %d: %w", snapshot.index, err)
		}
		s.Term, s.Index, s.SnapshotTime = snapshot.term, snapshot.index, time.UnixMilli(snapshot.millis)
		return nil
	}
	return nil
}

// listSnapshots returns the finished snapshots in dir, the newest first.
func listSnapshots(dir string) ([]snapshotDir, error) {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) { // some archives omit empty directories
		return nil, nil
	}
	var snapshots []snapshotDir
	for _, entry := range entries {
		s := snapshotDir{path: filepath.Join(dir, entry.Name())}
		_, nameErr := fmt.Sscanf(entry.Name(), "%d-%d-%d", &s.term, &s.index, &s.millis)
		if nameErr == nil && !strings.HasSuffix(entry.Name(), unfinishedSuffix) {
			snapshots = append(snapshots, s)
		}
	}
	slices.SortFunc(snapshots, func(a, b snapshotDir) int {
		return cmp.Or(cmp.Compare(b.index, a.index), cmp.Compare(b.millis, a.millis))
	})
	return snapshots, err
}

// open returns the snapshot's state, after verifying its checksum.
func (s snapshotDir) open() (io.ReadCloser, error) {
	var meta struct {
		Term, Index uint64
		CRC         []byte
	}
	if err := readJSON(s.path, snapshotMetaName, &meta); err != nil {
		return nil, err
	}
	if meta.Term != s.term || meta.Index != s.index {
		return nil, fmt.Errorf("%s: %w", snapshotMetaName, errMalformed)
	}
	return openVerified(filepath.Join(s.path, snapshotStateName), meta.CRC)
}

var (
	errChecksum = errors.New("its checksum does not match")
	stateCRC    = crc64.MakeTable(crc64.ECMA)
)

// openVerified opens a file whose CRC-64 is sum.
func openVerified(path string, sum []byte) (io.ReadCloser, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	hash := crc64.New(stateCRC)
	_, err = io.Copy(hash, file)
	if err == nil && !bytes.Equal(hash.Sum(nil), sum) {
		err = errChecksum
	}
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return file, nil
}
