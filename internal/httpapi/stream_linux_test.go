package httpapi

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/internal/testkit/authority"
)

const cartA = `{"op":"create","id":"a","keys":["seat"],"lease_seconds":900}`

// canceledBehind returns a creation as the first call, then that many others, a creation that stands, and the first one's cancellation.
func canceledBehind(others int) string {
	lines := []string{numbered(1, cartA)}
	for i := range others {
		lines = append(lines, numbered(3+i, fmt.Sprintf(`{"op":"read","id":"another-reservation-%d"}`, i)))
	}
	lines = append(lines, numbered(2, `{"op":"create","id":"b","keys":["other"],"lease_seconds":900}`), cancellation(1))
	return strings.Join(lines, "\n") + "\n"
}

// freeze stops a process, and waits until none of its threads can read.
func freeze(t *testing.T, pid int) {
	must(t, syscall.Kill(pid, syscall.SIGSTOP))
	eventually(t, "the process has stopped", func() bool {
		threads, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/status", pid))
		must(t, err)
		for _, thread := range threads {
			status, _ := os.ReadFile(thread)
			if !strings.Contains(string(status), "(stopped)") {
				return false
			}
		}
		return true
	})
}

// sendWhileFrozen writes the text while the process is stopped. The client's socket keeps what the server's has no room for.
func (s *testStream) sendWhileFrozen(socket net.Conn, pid int, text string) {
	must(s.t, socket.(*net.TCPConn).SetWriteBuffer(4*len(text)))
	freeze(s.t, pid)
	_, err := io.WriteString(s.conn, text)
	must(s.t, err)
	must(s.t, syscall.Kill(pid, syscall.SIGCONT))
}

// expectOnlyTheSecondCreation reads the replies to canceledBehind.
func (s *testStream) expectOnlyTheSecondCreation(others int) {
	statuses := map[any]any{}
	for len(statuses) < others+2 {
		reply := s.next()
		if reply["bye"] == nil {
			statuses[reply["n"]] = reply["status"]
		}
	}
	s.last = others + 2
	cart := s.call(`{"op":"read","id":"a"}`)
	if statuses[1.0] != 503.0 || statuses[2.0] != 200.0 || cart["status"] != 404.0 {
		s.t.Fatalf("behind %d calls, the canceled creation got %v and left %v; the other got %v", others, statuses[1.0], cart, statuses[2.0])
	}
}

func TestAFrozenMemberFindsACancellationBehindAnyCalls(t *testing.T) {
	leader, follower := startStreamFleet(t)
	for _, n := range []*fleet.Node{leader, follower} {
		for _, others := range []int{0, 150, 3000} {
			socket := dialPlain(t, n.HTTP)
			s := upgrade(t, socket, "")
			s.sendWhileFrozen(socket, n.PID(), canceledBehind(others))
			s.expectOnlyTheSecondCreation(others)
		}
	}
}

func TestAFrozenNodeFindsACancellationOverTLS(t *testing.T) {
	const others = 3000
	dir, ca := t.TempDir(), authority.New()
	cert, key := ca.Files("node")
	must(t, os.WriteFile(filepath.Join(dir, "cert"), cert, 0o600))
	must(t, os.WriteFile(filepath.Join(dir, "key"), key, 0o600))
	for _, direct := range []string{"on", "off"} {
		n := launchFleet(t, 1, "TLS_CERT="+filepath.Join(dir, "cert"), "TLS_KEY="+filepath.Join(dir, "key"), "HTTP_DIRECT="+direct).Nodes[0]
		socket := dialPlain(t, n.HTTP)
		s := upgrade(t, tls.Client(socket, &tls.Config{RootCAs: ca.Roots(), ServerName: "127.0.0.1"}), "")
		s.sendWhileFrozen(socket, n.PID(), canceledBehind(others))
		s.expectOnlyTheSecondCreation(others)
	}
}

func TestAClosedStreamLeavesOnlyItsReleases(t *testing.T) {
	leader, follower := startStreamFleet(t)
	for _, n := range []*fleet.Node{leader, follower} {
		socket := dialPlain(t, n.HTTP)
		s := upgrade(t, socket, "")
		held := s.call(`{"op":"create","id":"held","keys":["held"],"lease_seconds":900}`)
		freeze(t, n.PID())
		s.send(numbered(2, cartA), numbered(3, fmt.Sprintf(`{"op":"delete","id":"held","serial":%q}`, held["serial"])))
		must(t, socket.(*net.TCPConn).CloseWrite()) // a child that another test is forking would delay the effect of Close
		must(t, n.Signal(syscall.SIGCONT))
		c := newClient(t, n.HTTP)
		eventually(t, "the release has taken effect", func() bool { return c.do("GET held").status == 404 })
		c.retrying("GET a").want(404)
	}
}
