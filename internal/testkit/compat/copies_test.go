//go:build compat

package compat

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/fleet"
)

const wholeLogBytes = 1 << 30

// upgradeFollowers leaves only the leader on the release.
func upgradeFollowers(t *testing.T, f *fleet.Fleet) (old *fleet.Node, upgraded []*fleet.Node) {
	old = awaitLeader(t, f)
	for _, n := range f.Members {
		if n != old {
			must(t, n.Stop())
			restart(t, f, n, *current)
			upgraded = append(upgraded, n)
		}
	}
	return old, upgraded
}

// takeImage copies a running member's directory at one instant.
func takeImage(t *testing.T, n *fleet.Node) string {
	image := filepath.Join(t.TempDir(), "image")
	must(t, n.Signal(syscall.SIGSTOP))
	out, err := exec.Command("cp", "-a", n.DataDir(), image).CombinedOutput()
	must(t, n.Signal(syscall.SIGCONT))
	if err != nil {
		t.Fatalf("cp: %v: %s", err, out)
	}
	return image
}

// startCopy runs an image of n with n's settings, but on ports that no member knows.
func startCopy(t *testing.T, f *fleet.Fleet, n *fleet.Node, programs string) {
	ports, err := daemon.FreePorts(1)
	must(t, err)
	var members []string
	for _, m := range f.Members {
		members = append(members, m.Addr)
	}
	cmd := exec.Command(filepath.Join(programs, "ticketingd"))
	cmd.SysProcAttr = daemon.DieWithUs()
	cmd.Env = []string{
		"DATA_DIR=" + takeImage(t, n), "ADVERTISE=" + n.Addr, "CLUSTER=" + strings.Join(members, ","), "PEER_TOKEN_FILE=" + f.PeerTokenFile(),
		"BIND=" + daemon.Loopback(ports[0].Client), "PEER_BIND=" + daemon.Loopback(ports[0].Peer), "ADMIN_BIND=" + daemon.Loopback(ports[0].Admin),
	}
	must(t, cmd.Start())
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
}

func awaitLog(t *testing.T, n *fleet.Node, text string) {
	t.Helper()
	await(t, "the log line "+text, func() bool { return strings.Contains(n.Log(wholeLogBytes), text) })
}

// The release's member believes the copy of an upgraded one, and then rejects the original.
func TestMembersOfBothReleasesOutliveTheirCopies(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Options{Nodes: 3, HTTP: true, Env: []string{adminToken}})
	old, upgraded := upgradeFollowers(t, f)
	startCopy(t, f, old, *released)
	startCopy(t, f, upgraded[0], *current)
	awaitLog(t, upgraded[1], "does not respond at its address")
	await(t, "the original to be rejected", func() bool {
		dialsOld := awaitLeader(t, f) != upgraded[1] // followers do not dial each other
		return !dialsOld || strings.Contains(upgraded[0].Log(wholeLogBytes), "a peer has taken a copy of this member")
	})
	await(t, "a grant", func() bool {
		status, _ := send(t, f, upgraded[1], false, http.MethodPut, "/v1/reservations/cart", `{"keys": ["a"]}`)
		return status == http.StatusOK
	})
	if ended := f.Ended(); len(ended) > 0 {
		t.Fatalf("members have ended: %q", ended)
	}

	// The runbook's repair.
	must(t, old.Stop())
	must(t, old.Forget())
	restart(t, f, old, *current)
	must(t, upgraded[0].Stop())
	restart(t, f, upgraded[0], *current)
	reserve(t, f, http.MethodGet, "cart", "")
}

func termOf(t *testing.T, n *fleet.Node) uint64 {
	t.Helper()
	term, err := n.Term()
	must(t, err)
	return term
}

// electAfter restarts leaders until one has a later term, and returns that one.
func electAfter(t *testing.T, f *fleet.Fleet, term uint64) *fleet.Node {
	t.Helper()
	for {
		leader := awaitLeader(t, f)
		if termOf(t, leader) > term {
			return leader
		}
		must(t, leader.Stop())
		must(t, leader.Start())
	}
}

// The release's members know nothing of the check, and one of them leads. It cannot describe its
// entries, so the loss shows only in their term, which an election after the image could repeat.
func TestMembersOfTheReleaseLoseEntriesThatAnUpgradedOneReports(t *testing.T) {
	t.Parallel()
	f := startFleet(t, fleet.Options{Nodes: 3, HTTP: true, Env: []string{adminToken}})
	witness, reverted, away := f.Members[0], f.Members[1], f.Members[2]
	must(t, witness.Stop())
	restart(t, f, witness, *current)
	must(t, away.Stop())
	image := takeImage(t, reverted)
	const carts = 10
	for i := range carts {
		reserve(t, f, http.MethodPut, fmt.Sprint("cart-", i), fmt.Sprintf(`{"keys": ["seat-%d"]}`, i))
	}
	lostTerm := termOf(t, witness)
	reverted.Kill()
	must(t, witness.Stop())
	must(t, reverted.Forget())
	must(t, os.Rename(image, reverted.DataDir()))
	must(t, reverted.Start())
	must(t, away.Start())
	leader := electAfter(t, f, lostTerm)
	await(t, "a grant by a quorum without the entries", func() bool {
		status, _ := send(t, f, leader, false, http.MethodPut, "/v1/reservations/late", `{"keys": ["seat-0"]}`)
		return status == http.StatusOK
	})

	must(t, witness.Start())
	awaitLog(t, witness, fmt.Sprintf("tokens up to %d may be issued twice", carts))
	if witness.Ready() == nil {
		t.Error("the member that has the lost entries is ready")
	}
}
