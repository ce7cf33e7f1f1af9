package store

import (
	"errors"
	"os"
	"syscall"

	diskfiles "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
	"golang.org/x/sys/unix"
)

// systemFiles returns the operating system's files. Segments are synced with fdatasync, which omits the modification time and so
// needs no journal commit.
func systemFiles() types.VFS { return dataSyncFiles{diskfiles.New()} }

type dataSyncFiles struct{ types.VFS }

// Create implements types.VFS.
func (f dataSyncFiles) Create(dir, name string, size uint64) (types.WritableFile, error) {
	return withDataSync(f.VFS.Create(dir, name, size))
}

// OpenWriter implements types.VFS.
func (f dataSyncFiles) OpenWriter(dir, name string) (types.WritableFile, error) {
	return withDataSync(f.VFS.OpenWriter(dir, name))
}

func withDataSync(file types.WritableFile, err error) (types.WritableFile, error) {
	conn, ok := file.(syscall.Conn)
	if err != nil || !ok {
		return file, err
	}
	raw, err := conn.SyscallConn()
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	return &dataSyncFile{WritableFile: file, raw: raw}, nil
}

type dataSyncFile struct {
	types.WritableFile
	raw    syscall.RawConn
	synced bool // at least once
}

// Sync implements types.WritableFile. The first call goes to raft-wal, which also syncs the directory of a new file.
func (f *dataSyncFile) Sync() error {
	if !f.synced {
		f.synced = true
		return f.WritableFile.Sync()
	}
	var err error
	closed := f.raw.Control(func(fd uintptr) {
		err = unix.Fdatasync(int(fd))
		for errors.Is(err, unix.EINTR) {
			err = unix.Fdatasync(int(fd))
		}
	})
	return errors.Join(closed, os.NewSyscallError("fdatasync", err))
}

// dropCache asks the kernel to discard the cached pages of a synced file. A refusal does not prevent a start.
func dropCache(path string) {
	file, err := os.Open(path)
	if err != nil {
		return
	}
	defer func() { _ = file.Close() }()
	_ = unix.Fadvise(int(file.Fd()), 0, 0, unix.FADV_DONTNEED)
}

// endOfData returns an offset from which a file of the given size holds only holes and preallocated space.
func endOfData(file *os.File, size int64) int64 {
	var end int64
	for {
		start, err := file.Seek(end, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return end
		}
		if err != nil {
			return size
		}
		end, err = file.Seek(start, unix.SEEK_HOLE)
		if err != nil || end <= start {
			return size
		}
	}
}
