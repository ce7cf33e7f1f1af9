package recovery

import (
	"os"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate/gatedir"
)

// newMovedGate makes "gate" the directory of a gate that has left its own server for a cluster.
func newMovedGate(t *testing.T) {
	gate := newGate(t)
	state, err := gate.ReadState()
	state.Flags.OwnServer = false
	must(t, err, gate.WriteState(state))
}

func backUpAndTell(t *testing.T, dir string) string {
	t.Helper()
	var said strings.Builder
	must(t, Backup(t.Context(), []string{dir, dest}, &said, &said))
	return said.String()
}

func TestMovedGateReportsNoQueue(t *testing.T) {
	for _, sharesWithTokens := range []bool{false, true} {
		newMovedGate(t)
		if sharesWithTokens {
			newTokenFile(t)
			must(t, os.CopyFS("gate", os.DirFS("tokens")))
		}
		for _, said := range []string{backUpAndTell(t, "gate"), mustRecover(t, "--strict "+dest), mustRecover(t, dest+" new"+terms)} {
			if strings.Contains(said, "waiters:") || !strings.Contains(said, "keeps its queue in a cluster") {
				t.Errorf("beside a token file %v: %s", sharesWithTokens, said)
			}
		}
	}
}

func TestRecoveredGateCanMoveBack(t *testing.T) {
	newMovedGate(t)
	mustRecover(t, "node stayed"+terms)
	mustRecover(t, "gate new"+terms)
	recovered := gatedir.At("new")
	must(t, recovered.CheckStart(true))
	got, want := contents(t, recovered.Server), contents(t, "stayed")
	if len(got) == 0 || len(got) != len(want) {
		t.Errorf("the gate's server has %d files, want %d", len(got), len(want))
	}
}

func TestFormerServerOfAGateGetsAWarning(t *testing.T) {
	newMovedGate(t)
	for _, said := range []string{backUpAndTell(t, "gate/server"), mustRecover(t, "gate/server")} {
		if !strings.Contains(said, "has stopped using this queue") {
			t.Errorf("no warning in %q", said)
		}
	}
}
