package main

import (
	"os/exec"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

func TestMembersMoveUnderRunningClients(t *testing.T) {
	slow.Test(t)
	build := func(pkg string) string {
		bin, err := daemon.Build(t.Context(), "github.com/ticketing-go/ticketing/"+pkg, t.TempDir())
		if err != nil {
			t.Fatal(err)
		}
		return bin
	}
	drill, server, cli := build("bench/faults/moved"), build("cmd/ticketingd"), build("cmd/ticketing")
	for name, flag := range map[string]string{"new addresses": "-names=false", "stable host names": "-names"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), drill, "-bin", server, "-cli", cli, flag)
			cmd.Dir = "../../.."
			out, err := cmd.CombinedOutput()
			if err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}
