package store

import (
	"os"
	"path/filepath"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// startIsCached reports whether the first page of a file is in the page cache.
func startIsCached(t *testing.T, path string) bool {
	t.Helper()
	file, err := os.Open(path)
	must(t, err)
	page, err := unix.Mmap(int(file.Fd()), 0, 1, unix.PROT_READ, unix.MAP_SHARED)
	must(t, err, file.Close())
	var state byte
	_, _, errno := unix.Syscall(unix.SYS_MINCORE, uintptr(unsafe.Pointer(&page[0])), 1, uintptr(unsafe.Pointer(&state)))
	must(t, unix.Munmap(page))
	if errno != 0 {
		t.Fatal(os.NewSyscallError("mincore", errno))
	}
	return state&1 != 0
}

// After a failed sync, the cache has entries and votes that the disk lacks.
func TestAStartRecoversFromTheDiskAndNotFromTheCache(t *testing.T) {
	dir := t.TempDir()
	var system unix.Statfs_t
	must(t, unix.Statfs(dir, &system))
	if system.Type != unix.EXT4_SUPER_MAGIC && system.Type != unix.XFS_SUPER_MAGIC {
		t.Skip("other file systems may have no disk, or a cache of their own")
	}
	memberDir(t, dir, 3)
	files := withSuffix(filepath.Join(dir, walName), "")
	if len(files) != 2 {
		t.Fatalf("the log has the files %v, want a segment and the votes", files)
	}
	// The kernel keeps a page that is briefly in use.
	for range 10 {
		must(t, syncRecovered(dir))
	}
	for _, path := range files {
		if startIsCached(t, path) {
			t.Errorf("%s would be read from the cache", path)
		}
	}
}
