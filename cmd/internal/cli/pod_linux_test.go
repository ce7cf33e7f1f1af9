package cli

import (
	"errors"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"unsafe"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// hideIPv6 makes the kernel look as if it lacked IPv6, to the calling thread and its children. It
// keeps the goroutine on that thread, so that both end together.
func hideIPv6() error {
	const callOffset, firstArgumentOffset = 0, 16 // in struct seccomp_data
	filter := []unix.SockFilter{
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: callOffset},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.SYS_SOCKET, Jf: 3},
		{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: firstArgumentOffset},
		{Code: unix.BPF_JMP | unix.BPF_JEQ, K: unix.AF_INET6, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EAFNOSUPPORT)},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	runtime.LockOSThread()
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		return err
	}
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	_, _, errno := unix.Syscall(unix.SYS_PRCTL, unix.PR_SET_SECCOMP, unix.SECCOMP_MODE_FILTER, uintptr(unsafe.Pointer(&program)))
	if errno != 0 {
		return errno
	}
	return nil
}

func lacksIPv6() bool {
	socket, err := unix.Socket(unix.AF_INET6, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		_ = unix.Close(socket)
	}
	return errors.Is(err, unix.EAFNOSUPPORT)
}

func TestEmptyHostNeedsNoIPv6(t *testing.T) {
	if lacksIPv6() {
		expectListenersAt(t, "127.0.0.1")
		return
	}
	if err := hideIPv6(); err != nil || !lacksIPv6() {
		t.Skipf("needs seccomp: %v", err)
	}
	if out, err := exec.Command(os.Args[0], "-test.run", "^"+t.Name()+"$").CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}

func TestSettingTurnsTheDirectPathOff(t *testing.T) {
	for value, want := range map[string]int{"on": 1, "off": 0} {
		f, err := fleet.New(fleet.Options{Bin: productPath(t), Nodes: 1, Dir: t.TempDir(), HTTP: true, Env: []string{"HTTP_DIRECT=" + value}})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(f.Kill)
		if err := f.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		response, err := http.Get("http://" + f.Nodes[0].HTTP + "/readyz")
		if err != nil {
			t.Fatal(err)
		}
		response.Body.Close()
		if all, direct := f.HTTPRequests(); all != 1 || direct != want {
			t.Errorf("HTTP_DIRECT=%s: %d of %d requests were direct", value, direct, all)
		}
	}
}
