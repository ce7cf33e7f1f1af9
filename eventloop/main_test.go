package eventloop

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/late"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// TestMain runs children of tests, and fails if a goroutine of ours or of a gnet engine has outlived all tests.
func TestMain(m *testing.M) {
	_ = flag.Set("test.parallel", "12") // the parallel tests mostly wait
	if child := children[os.Getenv(childVariable)]; child != nil {
		child()
		os.Exit(0)
	}
	go late.Watch() // ends with the process
	code := m.Run()
	if left := leaked(); code == 0 && left != "" {
		fmt.Println("goroutines left behind:\n" + left)
		code = 1
	}
	os.Exit(code)
}

// childVariable names, in the environment of a copy of the test binary, what it is to do instead of tests.
const childVariable = "EVENTLOOP_TEST_CHILD"

var children = map[string]func(){}

// rawSocket opens a TCP socket that the children of parallel tests do not inherit: some of them count their descriptors.
func rawSocket() (int, error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err == nil {
		syscall.CloseOnExec(fd)
	}
	return fd, err
}

func leaked() string {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for end := time.Now().Add(realtime.Hang); ; <-tick.C {
		var left []string
		buf := make([]byte, 4<<20)
		for _, g := range strings.Split(string(buf[:runtime.Stack(buf, true)]), "\n\n") {
			ours := strings.Contains(g, "ticketing/eventloop.") || strings.Contains(g, "gnet/v2.")
			if ours && !strings.Contains(g, "TestMain") {
				left = append(left, g)
			}
		}
		if len(left) == 0 || time.Now().After(end) {
			return strings.Join(left, "\n\n")
		}
	}
}

// scaled returns n for the long form of a test, and a quarter of it for the short one.
func scaled(n int) int {
	if slow.Enabled() {
		return n
	}
	return n / 4
}
