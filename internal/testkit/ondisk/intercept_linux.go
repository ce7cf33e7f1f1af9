package ondisk

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"
)

// request is struct seccomp_notif; see seccomp_unotify(2).
type request struct {
	id        uint64
	_         [24]byte
	arguments [6]uint64
}

// response is struct seccomp_notif_resp.
type response struct {
	id    uint64
	_     int64
	errno int32
	flags uint32
}

// Intercept runs step and returns its error. The kernel holds each fsync and fdatasync of the step
// until atSync has returned: 0 lets the call proceed, and anything else becomes its result.
//
// The step runs in a goroutine of its own, and syncs of other goroutines are not intercepted. It must
// start no process, because that would inherit the filter and the blocked signals.
// Intercept needs no privileges. Where the kernel refuses, it skips or fails t as [Trace] does.
func Intercept(t *testing.T, step func() error, atSync func(path string) syscall.Errno) error {
	t.Helper()
	ended, running, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ended.Close() }()
	var listener int
	installed := make(chan error)
	result := make(chan error, 1) // the step does not wait for its reader

	go func() { // ends with the step
		defer close(result)
		defer func() { _ = running.Close() }()
		// The thread stays locked, so it ends with this goroutine and takes the filter along.
		runtime.LockOSThread()
		var err error
		listener, err = holdSyncs()
		installed <- err
		if err == nil {
			result <- step()
		}
	}()
	if err := <-installed; err != nil {
		unavailable(t)("needs seccomp's notifications: %v", err)
	}
	defer func() { _ = unix.Close(listener) }()
	if err := answer(listener, ended, atSync); err != nil {
		t.Fatal(err)
	}
	return <-result
}

// holdSyncs makes the syncs of this thread wait for an answer on the descriptor that it returns.
func holdSyncs() (listener int, err error) {
	const ifEqual = unix.BPF_JMP | unix.BPF_JEQ | unix.BPF_K
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS}, // the call's number
		{Code: ifEqual, K: unix.SYS_FSYNC, Jt: 2},
		{Code: ifEqual, K: unix.SYS_FDATASYNC, Jt: 1},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_ALLOW},
		{Code: unix.BPF_RET | unix.BPF_K, K: unix.SECCOMP_RET_USER_NOTIF},
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	if err := blockSignals(); err != nil {
		return 0, err
	}
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return 0, err
	}
	fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, unix.SECCOMP_FILTER_FLAG_NEW_LISTENER,
		uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return 0, errno
	}
	return int(fd), nil
}

// blockSignals keeps from this thread every signal but those that become panics. A signal restarts a held sync, and
// can discard an answer that the kernel has already accepted.
func blockSignals() error {
	var signals unix.Sigset_t
	signals.Val[0] = ^signals.Val[0]
	for _, signal := range []syscall.Signal{unix.SIGSEGV, unix.SIGBUS, unix.SIGFPE} {
		signals.Val[0] &^= 1 << (signal - 1)
	}
	return unix.PthreadSigmask(unix.SIG_BLOCK, &signals, nil)
}

// answer serves the listener until the other end of the pipe ended is closed.
func answer(listener int, ended *os.File, atSync func(path string) syscall.Errno) error {
	var verdict syscall.Errno
	// Stopping the process withdraws a request, and the thread then makes the same call again.
	repeated := false
	for {
		ready := []unix.PollFd{{Fd: int32(listener), Events: unix.POLLIN}, {Fd: int32(ended.Fd()), Events: unix.POLLIN}}
		if _, err := unix.Poll(ready, -1); err != nil && !errors.Is(err, unix.EINTR) {
			return err
		}
		if ready[1].Revents != 0 {
			return nil
		}
		if ready[0].Revents&unix.POLLIN == 0 {
			continue
		}
		var asked request
		errno := ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_RECV, unsafe.Pointer(&asked))
		if errno == unix.ENOENT {
			continue
		}
		if errno != 0 {
			return os.NewSyscallError("ioctl", errno)
		}
		if !repeated {
			path, err := os.Readlink(fmt.Sprint("/proc/self/fd/", asked.arguments[0]))
			if err != nil {
				return err
			}
			verdict = atSync(path)
		}
		reply := response{id: asked.id, errno: -int32(verdict)}
		if verdict == 0 {
			reply.flags = unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE
		}
		errno = ioctl(listener, unix.SECCOMP_IOCTL_NOTIF_SEND, unsafe.Pointer(&reply))
		repeated = errno == unix.ENOENT
		if errno != 0 && !repeated {
			return os.NewSyscallError("ioctl", errno)
		}
	}
}

func ioctl(fd int, operation uintptr, argument unsafe.Pointer) syscall.Errno {
	for {
		_, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(fd), operation, uintptr(argument))
		if errno != unix.EINTR {
			return errno
		}
	}
}
