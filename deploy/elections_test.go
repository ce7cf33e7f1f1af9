//go:build unix

package deploy

import (
	"errors"
	"fmt"
	"os/exec"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func awaitLeaderBut(t *testing.T, f *fleet.Fleet, former *fleet.Node) (leader *fleet.Node) {
	t.Helper()
	retryUntil(t, "another leader", func() bool {
		leader = f.Leader()
		return leader != nil && leader != former
	})
	return leader
}

func TestOnlyElectionsWithoutARestartRaiseTheAlert(t *testing.T) {
	if _, err := exec.LookPath("prometheus"); err != nil || !slow.Enabled() {
		t.Skip("a long test that needs Debian's package prometheus")
	}
	f := startSale(t)
	p := startPrometheus(t, f)
	const raised = `count(count_over_time(ALERTS{alertname="TicketingFrequentElections"}[1h])) > bool 0`
	awaitScrapes := func() {
		p.await(fmt.Sprintf("count(timestamp(ticketing_raft_elections_won_total) > %d / 1000)", time.Now().UnixMilli()), 0, "3")
	}
	awaitScrapes()
	for range 4 {
		leader := awaitLeaderBut(t, f, nil)
		if err := errors.Join(leader.Stop(), leader.Start(), f.Ready(time.Minute)); err != nil {
			t.Fatal(err)
		}
		awaitScrapes()
	}
	p.await(raised, 0, "")

	for range 3 {
		leader := awaitLeaderBut(t, f, nil)
		paused := leader.Signal(syscall.SIGSTOP)
		awaitLeaderBut(t, f, leader)
		if err := errors.Join(paused, leader.Signal(syscall.SIGCONT), f.Ready(time.Minute)); err != nil {
			t.Fatal(err)
		}
	}
	p.await(raised, 0, "1")
}
