//go:build !race

package rawio

import (
	"syscall"
	"unsafe"
)

// transferBytes makes one read or write system call.
func transferBytes(trap, fd uintptr, b []byte) (int, syscall.Errno) {
	n, _, errno := syscall.RawSyscall(trap, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
	return int(n), errno
}
