package store

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft-wal/types"
)

func TestFailedRotationReportsItsCause(t *testing.T) {
	setSegmentSize(t, 4096)
	dir := t.TempDir()
	memberDir(t, dir, 1)
	var reported error
	o := quietDisk(t)
	o.Fail = func(err error) { reported = err }
	o.Files = &scarceFiles{beforeCreate: func() error { return syscall.ENOSPC }}
	d, st, err := startFrom(dir, o)
	must(t, err)
	must(t, storeBatch(st, 1, 2, 200)) // fills the segment
	err = storeBatch(st, 1, 201, 201)
	if err == nil || !errors.Is(reported, syscall.ENOSPC) {
		t.Errorf("the write returned %v and reported %v, want %v", err, reported, syscall.ENOSPC)
	}
	must(t, st.Close(), d.Close())
}

// greedyFiles fails each allocation and keeps a part of it, as ext4 does.
type greedyFiles struct{ types.VFS }

func (greedyFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	return nil, errors.Join(syscall.ENOSPC, os.WriteFile(filepath.Join(dir, name), make([]byte, size/2), 0o600))
}

func TestASegmentThatDoesNotFitTakesNoSpace(t *testing.T) {
	setSegmentSize(t, 4096)
	dir := t.TempDir()
	memberDir(t, dir, 2)
	o := tolerantDisk(t)
	o.Files = greedyFiles{systemFiles()}
	d, st, err := startFrom(dir, o)
	must(t, err)
	m := &runningMember{State: st, t: t, dir: d, last: 1}
	if m.Log.DeleteRange(2, 2) == nil { // it starts a segment
		t.Fatal("the segment fits")
	}
	info, err := os.Stat(m.segments()[1])
	must(t, err)
	if info.Size() != 0 {
		t.Errorf("the failed allocation keeps %d bytes", info.Size())
	}
	must(t, m.restart())
	m.append(1)
	m.stop()
}
