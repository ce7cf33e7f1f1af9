//go:build race

package rawio

import (
	"errors"
	"syscall"
)

// transferBytes makes one read or write system call. Only an ordinary call tells the race detector
// that it uses b, and that a write precedes the peer's read.
func transferBytes(trap, fd uintptr, b []byte) (int, syscall.Errno) {
	call := syscall.Write
	if trap == syscall.SYS_READ {
		call = syscall.Read
	}
	n, err := call(int(fd), b)
	errno, _ := errors.AsType[syscall.Errno](err)
	return n, errno
}
