package recovery

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/store"
)

const terms = " --first-token 9000000 --grace 0"

// newShared backs up a directory that the named node shares with a gate, and returns the gate's files.
func newShared(t *testing.T, node string, ownServer bool) map[string]string {
	gate := newGate(t)
	newTokenFile(t)
	if !ownServer {
		state, err := gate.ReadState()
		state.Flags.OwnServer = false
		must(t, err, gate.WriteState(state), os.RemoveAll(gate.Server))
	}
	files := ownFiles(t, "gate")
	must(t, os.CopyFS("gate", os.DirFS(node)), backUp(t.Context(), "gate", dest))
	return files
}

func TestRecoveryRestoresBothHalvesOfASharedDirectory(t *testing.T) {
	for _, node := range []string{"data", "node", "tokens"} {
		for _, ownServer := range []bool{false, true} {
			t.Run(fmt.Sprint(node, ", own server ", ownServer), func(t *testing.T) {
				want := newShared(t, node, ownServer)
				must(t, backUp(t.Context(), node, "only-node"))
				mustRecover(t, "only-node alone"+terms)
				said := mustRecover(t, "--strict "+dest+" new"+terms)

				got := ownFiles(t, "new")
				for name := range contents(t, "alone") {
					content, found := got[name]
					if !found {
						t.Errorf("the node lacks %s", name)
					}
					want[name] = content
				}
				want[gatedir.CheckSecretFile] = ""
				if !maps.Equal(got, want) || strings.Contains(said, "warning") {
					t.Errorf("got %q, want %q, after:\n%s", got, want, said)
				}
				gate := gatedir.At("new")
				must(t, gate.CheckStart(ownServer), gate.CheckSecret(""), store.CheckStandalone("new"))
				if gate.HasServer() != ownServer {
					t.Errorf("the gate has a server: %v", gate.HasServer())
				}
			})
		}
	}
}

func TestRecoveryNamesTheHalfThatItLeavesOut(t *testing.T) {
	newShared(t, "tokens", true)
	wantLossRefused(t, dest+" new")
	if said := mustRecover(t, dest+" new --accept-loss"); !strings.Contains(said, "warning: the node that shared") {
		t.Errorf("without the node's terms: %s", said)
	}
	if err := store.Check("new", ""); err == nil {
		t.Error("the node would start, and repeat its tokens")
	}

	must(t, os.RemoveAll(dest+"/server/raft"))
	must(t, os.RemoveAll("new"))
	wantLossRefused(t, dest+" new"+terms)
	if said := mustRecover(t, dest+" other --accept-loss"+terms); !strings.Contains(said, "warning: the gate that shared") {
		t.Errorf("without the gate's log: %s", said)
	}
	if _, err := recoverWith("--strict " + dest); err == nil {
		t.Error("--strict accepts a backup without the gate's log")
	}
}

func TestRecoveryOfASharingGateFollowsNoNewLink(t *testing.T) {
	newShared(t, "node", true)
	elsewhere := t.TempDir()
	must(t, os.Mkdir("new", 0o700), os.Chmod("new", 0o777), os.Symlink(elsewhere, gatedir.At("new").Server))
	err := recoverSharingGate(t.Context(), command{oldDir: dest, newDir: "new", strict: true}, io.Discard, io.Discard)
	if entries, _ := os.ReadDir(elsewhere); !errors.Is(err, os.ErrExist) || len(entries) > 0 {
		t.Errorf("got %v, and the link's target has %v", err, entries)
	}
	info, err := os.Stat("new")
	must(t, err)
	if info.Mode().Perm() != 0o700 {
		t.Errorf("the link was looked for while the mode was %v, so one could still appear", info.Mode())
	}
}

func TestRecoverySaysThatResumingKeepsAnOpening(t *testing.T) {
	newGate(t)
	if said := mustRecover(t, "gate new"); !strings.Contains(said, "Resuming keeps a future opening") {
		t.Errorf("got %s", said)
	}
}
