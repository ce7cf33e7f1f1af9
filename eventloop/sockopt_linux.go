package eventloop

import (
	"os"
	"unsafe"

	"golang.org/x/sys/unix"
)

// manyLoops says that more than one loop is supported.
const manyLoops = true

// setUserTimeout makes the kernel drop a peer that acknowledges nothing for userTimeout.
func setUserTimeout(fd int) {
	_ = unix.SetsockoptInt(fd, unix.IPPROTO_TCP, unix.TCP_USER_TIMEOUT, int(userTimeout.Milliseconds()))
}

// endedByPeer says whether the peer has ended its stream, whatever came before that and is not read yet. It costs a system call, one that
// never sleeps, so that the scheduler need not know of it.
func endedByPeer(fd int) bool { return pollNow(fd, unix.POLLRDHUP) }

// readable reports whether a read would return at once.
func readable(fd int) bool { return pollNow(fd, unix.POLLIN) }

// readNow reads from a non-blocking socket. ready is false if it would have to wait; n is 0 at the end of the stream or on an error.
func readNow(fd int, buf []byte) (n int, ready bool) {
	read, _, errno := unix.RawSyscall(unix.SYS_READ, uintptr(fd), uintptr(unsafe.Pointer(&buf[0])), uintptr(len(buf)))
	if errno != 0 {
		return 0, errno != unix.EAGAIN
	}
	return int(read), true
}

func pollNow(fd int, events int16) bool {
	poll := unix.PollFd{Fd: int32(fd), Events: events}
	var now unix.Timespec
	n, _, _ := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&poll)), 1, uintptr(unsafe.Pointer(&now)), 0, 0, 0)
	return n == 1
}

// openFiles counts the descriptors of this process.
func openFiles() int {
	e, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return unknownFiles
	}
	return len(e) - 1 // the directory itself
}
