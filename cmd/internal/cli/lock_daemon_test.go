package cli

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

func freeNodePorts(t *testing.T, n int) []daemon.Ports {
	t.Helper()
	ports, err := daemon.FreePorts(n)
	if err != nil {
		t.Fatal(err)
	}
	return ports
}

// lockServer starts a daemon without waiting for it: the commands under test do.
func lockServer(t *testing.T, at daemon.Ports, env ...string) (*daemon.Process, console) {
	t.Helper()
	bin, err := product()
	if err != nil {
		t.Fatal(err)
	}
	addr := daemon.Loopback(at.Client)
	env = append([]string{daemon.InMemory, "FIRST_TOKEN=1"}, env...)
	p, err := daemon.Start(daemon.Options{Bin: bin, Env: append(env, "BIND="+addr, "ADMIN_BIND="+daemon.Loopback(at.Admin))})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Kill)
	return p, console{"TICKETING_ADDR": addr}
}

func (c console) exits(t *testing.T, want int, says, args string) {
	t.Helper()
	if code, out, errs := c.run(strings.Fields(args)...); code != want || !strings.Contains(out+errs, says) {
		t.Errorf("ticketing %s: exit code %d, %q; want %d and %q", args, code, out+errs, want, says)
	}
}

func TestRestartKillsTheOldCommandAndSparesTheNewHolder(t *testing.T) {
	at, started := freeNodePorts(t, 1)[0], filepath.Join(t.TempDir(), "started")
	p, c := lockServer(t, at)
	old, out := c.program(t, "lock", "k", "--", "sh", "-c", `touch "$0"; sleep 600`, started)
	if err := old.Start(); err != nil {
		t.Fatal(err)
	}
	eventually(t, "the command starts", realtime.Hang, func() bool { _, err := os.Stat(started); return err == nil })
	p.Kill()
	lockServer(t, at)
	c.exits(t, exitGood, "1\n", "acquire k")
	if err := old.Wait(); old.ProcessState.ExitCode() != exitLost || !strings.Contains(out.String(), "DATA_DIR") {
		t.Errorf("the old holder: %v, %s", err, out)
	}
	c.exits(t, exitGood, "", "release k 1")
}

func TestPortsOfOtherProtocolVersionsAreRejected(t *testing.T) {
	ports := freeNodePorts(t, 4)
	var env []string
	for i, setting := range []string{"LISTEN_0_3", "LISTEN_0_1", "LISTEN_V3"} {
		env = append(env, setting+"="+daemon.Loopback(ports[1+i].Client))
	}
	_, c := lockServer(t, ports[0], append(env, "EXTENSIONS=off")...)
	for _, at := range ports[1:] {
		for _, flag := range []string{"", "--strict"} {
			c.exits(t, exitNotConnected, "wrong protocol version", fmt.Sprintf("lock some-key %s --servers %s -- true", flag, daemon.Loopback(at.Client)))
		}
	}
	c.exits(t, exitUsage, "cannot lock several keys", "lock a b -- true")
	c.exits(t, exitGood, `"token":1,`, "acquire k --json") // so nothing was granted before
}

func TestGracePeriodIsNamed(t *testing.T) {
	_, c := lockServer(t, freeNodePorts(t, 1)[0], "GRACE=200")
	eventually(t, "the daemon listens", realtime.Hang, func() bool { // --wait 0 does not outlast a slow start
		conn, err := net.Dial("tcp", c["TICKETING_ADDR"])
		if err != nil {
			return false
		}
		defer conn.Close()
		_, err = conn.Read(make([]byte, 1))
		return err == nil
	})
	c.exits(t, exitBusy, "grace period: the server grants no locks for another 3m", "lock k --wait 0 -- true")
}

func TestLockWithSeveralKeys(t *testing.T) {
	_, c := lockServer(t, freeNodePorts(t, 1)[0])
	cmd, out := c.program(t, "lock", "c", "a", "b", "--json", "--", "sh", "-c", "echo $TICKETING_KEY/$TICKETING_KEYS/$TICKETING_FENCING_TOKEN")
	if err := cmd.Run(); err != nil || !strings.HasPrefix(out.String(), "a/a b c/1\n"+`{"key":"a","keys":["a","b","c"],"outcome":"done"`) {
		t.Errorf("%v: %s", err, out)
	}
	c.exits(t, exitGood, "2\n", "acquire c --wait 0")
	c.exits(t, exitTimedOut, `"a b c"`, "lock a b c --wait 0 -- true")
	c.exits(t, exitGood, "", "lock b a --wait 0 -- true")
	c.exits(t, exitUsage, "1 to 16", "lock a b c d e f g h i j k l m n o p q -- true")
}

// The first command connects before the cluster has formed, so it learns the token sequence from a pushed hello.
func TestAnyMemberLeadsToTheLeader(t *testing.T) {
	t.Parallel()
	ports := freeNodePorts(t, 3)
	var members []string
	for _, at := range ports {
		members = append(members, daemon.Loopback(at.Client))
	}
	for _, at := range ports {
		lockServer(t, at, "CLUSTER="+strings.Join(members, ","), "FORM=auto", "GRACE=0", "ELECTION_MS=1000",
			fmt.Sprint("PEER_PORT_OFFSET=", at.Peer-at.Client))
	}
	for _, at := range ports {
		console{}.exits(t, exitGood, `"exit_code":0,"command_exit_code":0}`, fmt.Sprintf("lock a b --json --wait 60 --servers localhost:%d -- true", at.Client))
	}
}

func TestClientTokenFileAsPeopleSaveIt(t *testing.T) {
	const token = "correct-horse-battery"
	_, c := lockServer(t, freeNodePorts(t, 1)[0], "CLIENT_TOKENS="+token)
	file := filepath.Join(t.TempDir(), "token")
	utf16 := "\xff\xfe" + strings.Join(strings.Split(token+"\r\n", ""), "\x00") + "\x00"
	for _, content := range []string{"\ufeff" + token + "\r\n", "# production\n\n" + token + " # shop", utf16} {
		if err := os.WriteFile(file, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		c.exits(t, exitGood, "", "lock k --wait 1min --tls OFF --client-token-file "+file+" -- true")
	}
}
