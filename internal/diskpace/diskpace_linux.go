package diskpace

import (
	"os"

	"golang.org/x/sys/unix"
)

// startWriteback does not wait for the disk: that would consume the write errors that the file's sync must report.
func startWriteback(path string) {
	if file, err := os.Open(path); err == nil {
		_ = unix.SyncFileRange(int(file.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE)
		_ = file.Close()
	}
}

// unsharedSize is 0 if the file has a name, or is open elsewhere, as in a backup. Linux grants a write lease only to a file's sole user.
func unsharedSize(file *os.File) int64 {
	var info unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &info); err != nil || info.Nlink > 0 {
		return 0
	}
	if _, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return 0
	}
	return info.Size
}
