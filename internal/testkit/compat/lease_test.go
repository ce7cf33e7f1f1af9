//go:build compat && linux

package compat

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/fleet"
)

// A member of the release may vote once it has heard nothing for its own election timeout. From then on, a leader of this tree
// must not answer from its state. All members have default settings.
func TestLeaderLeaseEndsBeforeAReleasedMemberMayVote(t *testing.T) {
	t.Parallel()
	reported := regexp.MustCompile(`ELECTION_MS +(\d+)`).FindStringSubmatch(run(t, *released, "ticketingd", "--check-config"))
	election, err := time.ParseDuration(reported[1] + "ms")
	must(t, err)
	f, err := fleet.New(fleet.Options{Nodes: 3, Dir: t.TempDir(), Durable: true, HTTP: true, Open: true, Env: []string{"ADMIN_TOKEN=a-token-for-this-test"}})
	must(t, err)
	t.Cleanup(f.Kill)
	start(t, f, *released)

	// The upgrade, and then the rollback.
	upgraded := filepath.Join(*current, "ticketingd")
	for step, bin := range []string{upgraded, upgraded, upgraded, "", ""} {
		member := f.Members[step%3]
		member.Bin = bin
		restartMember(t, f, member)
		if step == 2 { // no member of the release is left
			continue
		}
		leader := upgradedLeader(t, f)
		silenceFollowers(t, f, leader, election)
		if answersFromItsState(leader) {
			t.Errorf("step %d: the leader answers although its followers have been silent for %v", step, election)
		}
		for _, n := range f.Members {
			must(t, n.Signal(syscall.SIGCONT))
		}
		must(t, f.Ready(timeout))
	}
}

func restartMember(t *testing.T, f *fleet.Fleet, n *fleet.Node) {
	t.Helper()
	must(t, n.Stop())
	must(t, n.Start())
	must(t, f.Ready(timeout))
}

// upgradedLeader restarts leaders until one of this tree serves.
func upgradedLeader(t *testing.T, f *fleet.Fleet) *fleet.Node {
	t.Helper()
	for deadline := time.Now().Add(timeout); time.Now().Before(deadline); <-time.After(20 * time.Millisecond) {
		switch leader := f.Leader(); {
		case leader == nil:
		case leader.Bin == "":
			restartMember(t, f, leader)
		case answersFromItsState(leader):
			return leader
		}
	}
	t.Fatal("no upgraded member leads")
	return nil
}

// answersFromItsState reads a semaphore that does not exist, which needs no commit. A node that may not answer waits for a leader.
func answersFromItsState(n *fleet.Node) bool {
	client := http.Client{Timeout: 500 * time.Millisecond}
	response, err := client.Get("http://" + n.HTTP + "/v1/semaphores/none")
	if err != nil {
		return false
	}
	defer response.Body.Close()
	return response.StatusCode == http.StatusNotFound
}

// silenceFollowers stops the followers, and returns when they have been stopped for that long.
func silenceFollowers(t *testing.T, f *fleet.Fleet, leader *fleet.Node, length time.Duration) {
	t.Helper()
	for _, n := range f.Members {
		if n == leader {
			continue
		}
		must(t, n.Signal(syscall.SIGSTOP))
		for hasRunningThread(n) {
			<-time.After(time.Millisecond)
		}
	}
	<-time.After(length)
}

func hasRunningThread(n *fleet.Node) bool {
	threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", n.PID())) // the pattern is valid
	for _, thread := range threads {
		stat, err := os.ReadFile(thread)
		if err == nil && !strings.Contains(string(stat), ") T ") {
			return true
		}
	}
	return false
}
