package conformance

import (
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// buildCommand builds the command line and returns its path.
func buildCommand(t testing.TB) string {
	t.Helper()
	bin, err := daemon.Build(t.Context(), daemon.CLI, t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	return bin
}

// command runs the command line against a member, and returns what it said.
func (f *fleet) command(bin string, peerOf int, words ...string) (string, error) {
	f.t.Helper()
	host, port, _ := net.SplitHostPort(f.nodes[peerOf].addr["v1"])
	number, _ := strconv.Atoi(port)
	cmd := exec.Command(bin, append(words, "--peer", fmt.Sprintf("%s:%d", host, number+peerOffset))...)
	cmd.Env = []string{"PEER_TOKEN=peer-token-0123456789"}
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// A slot moves to another address while its member lives: locks stay, the one that moved out is no longer ready, and the
// cluster of the new one bears the death of its leader.
func TestALivingMemberIsReplaced(t *testing.T) {
	slow.Test(t) // waits for two elections
	t.Parallel()
	bin := buildCommand(t) // first, because a build can outlast the lease or cause an election
	f := newFleet(t)
	f.form()
	leader := f.leader(0, 1, 2)
	slot, third := (leader+1)%3, (leader+2)%3
	holder := f.nodes[leader].dial(t, "v1")
	token := holder.grant(1, 10, 250, "held")

	var members []string
	for _, n := range f.nodes {
		members = append(members, n.addr["v1"])
	}
	members[slot] = fmt.Sprintf("127.0.0.1:%d", freePort(t, peerOffset))
	given := slices.DeleteFunc(slices.Clone(f.environs[slot]), func(s string) bool {
		return strings.HasPrefix(s, "ADMIN_BIND=") || strings.HasPrefix(s, "LISTEN_") // free ones instead
	})
	in, environ := environment(t, append(given, "BIND="+members[slot], "CLUSTER="+strings.Join(members, ","), "FORM=explicit"))
	old := f.nodes[slot]
	f.nodes[slot], f.environs[slot] = &child{instance: in}, environ
	f.begin(slot)
	if out, err := f.command(bin, leader, "members", "replace", fmt.Sprint(slot), members[slot]); err != nil {
		t.Fatalf("members replace %d %s: %v: %s", slot, members[slot], err, out)
	}
	f.nodes[slot].ready(t, formLimit)
	if now := f.leader(0, 1, 2); now != leader {
		t.Errorf("slot %d leads after the replacement, want %d still", now, leader)
	}
	if out, err := f.command(bin, leader, "members"); err != nil || !strings.Contains(out, members[slot]) || strings.Contains(out, old.addr["v1"]) {
		t.Errorf("members: got %q (%v), want %s and not %s", out, err, members[slot], old.addr["v1"])
	}
	eventually(t, formLimit, "the member that moved out is not ready", func() bool {
		code, _ := old.page("/readyz")
		return code == 503
	})
	if got := holder.grant(2, 1, 9, "another"); got <= token {
		t.Errorf("token %d after %d", got, token)
	}

	f.nodes[leader].signal(t, syscall.SIGKILL)
	<-f.nodes[leader].done
	next := f.leader(slot, third)
	c := f.nodes[next].dial(t, "v1")
	c.send(c.wire.AppendAcquire(nil, 3, 0, 9, []byte("held")))
	c.want(refused("v1", 'T', 3, "held"))
	c.release(4, token, "held")
	if got := c.grant(5, 1, 9, "held"); got <= token {
		t.Errorf("token %d after %d", got, token)
	}
	old.signal(t, syscall.SIGTERM)
	old.exits(t, 30*time.Second)
}
