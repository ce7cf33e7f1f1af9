package recovery

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/store"
	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

// newStandalone makes "node" the directory of a standalone node with PERSIST=all.
func newStandalone(t *testing.T) {
	newMember(t)
	must(t, os.CopyFS("node/raft", os.DirFS("data")), os.WriteFile("node/single.json", []byte(`{"version": 2, "starts": 1}`), 0o600))
}

// newGate makes "gate" the directory of a gate with its own server and a generated secret.
func newGate(t *testing.T) gatedir.Dir {
	newStandalone(t)
	gate := gatedir.At("gate")
	must(t, os.CopyFS(gate.Server, os.DirFS("node")), os.Mkdir(gate.Audit, 0o700))
	for _, name := range []string{gatedir.SecretFile, gatedir.AdminTokenFile, gatedir.PlacesFile, "gate-places-rock", "audit/1.jsonl", "codes.csv"} {
		must(t, os.WriteFile("gate/"+name, []byte("content-of-"+name), 0o600))
	}
	must(t, gate.WriteState(gatedir.State{
		Flags:             gatedir.Flags{Semaphore: "door", OwnServer: true},
		SecretFingerprint: gatedir.Fingerprint("content-of-" + gatedir.SecretFile),
	}))
	return gate
}

func newTokenFile(t *testing.T) (reserved uint64) {
	tokens, err := store.OpenTokenFile("tokens", 5000)
	must(t, err)
	reserved, _ = tokens.Kept()
	must(t, tokens.Close())
	return reserved
}

func recoverWith(line string) (said string, err error) {
	var out strings.Builder
	err = Run(strings.Fields(line), &out, &out)
	return out.String(), err
}

func mustRecover(t *testing.T, line string) (said string) {
	t.Helper()
	said, err := recoverWith(line)
	must(t, err)
	return said
}

// starts tries each way to start a node in dir, and to check its configuration.
func starts(dir string) map[string]error {
	_, member := store.Open(dir, "127.0.0.1:1", 1)
	_, tokens := store.OpenTokenFile(dir, 1)
	_, _, all := store.OpenStandalone(dir, store.Options{}, nil)
	return map[string]error{
		"member": member, "PERSIST=tokens": tokens, "PERSIST=all": all,
		"check a member": store.Check(dir, "127.0.0.1:1"), "check PERSIST=tokens": store.Check(dir, ""), "check PERSIST=all": store.CheckStandalone(dir),
	}
}

func TestNoNodeStartsFromABackup(t *testing.T) {
	newGate(t)
	newTokenFile(t)
	for dir, inside := range map[string][]string{"data": {""}, "tokens": {""}, "node": {"", "/raft"}, "gate": {"", "/server", "/server/raft"}} {
		first, second := "backups/"+dir, "backups/again-"+dir
		must(t, backUp(t.Context(), dir, first), backUp(t.Context(), first, second))
		before := contents(t, "backups")
		for _, backup := range []string{first, second} {
			for _, below := range inside {
				for kind, err := range starts(backup + below) {
					if got := fmt.Sprint(err); !strings.Contains(got, "it is a backup") || !strings.Contains(got, "ticketingd recover") {
						t.Errorf("%s in %s: %v", kind, backup+below, err)
					}
				}
			}
			mustRecover(t, "--strict "+backup+" "+t.TempDir()+" --first-token 9000000 --grace 0")
		}
		if !maps.Equal(contents(t, "backups"), before) {
			t.Errorf("the backups of %s have changed", dir)
		}
	}
}

func TestRecoveryOfATokenFile(t *testing.T) {
	t.Chdir(t.TempDir())
	reserved := newTokenFile(t)
	must(t, backUp(t.Context(), "tokens", "backup"))
	if said := mustRecover(t, "backup"); !strings.Contains(said, fmt.Sprint(reserved)) {
		t.Errorf("token %d is not in %q", reserved, said)
	}
	for line, want := range map[string]string{
		"backup new": "add --first-token",
		fmt.Sprint("backup new --grace 0 --first-token ", reserved): "set --first-token to auto",
		"backup tokens --grace 0 --first-token 9000000":             "not empty",
	} {
		if _, err := recoverWith(line); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", line, err, want)
		}
	}

	mustRecover(t, "backup new --first-token 9000000 --grace 30")
	tokens, err := store.OpenTokenFile("new", 1)
	must(t, err)
	defer func() { must(t, tokens.Close()) }()
	if tokens.First() != 9000000 || tokens.Grace().Truncate(time.Second) != 30*time.Second {
		t.Errorf("the node starts with token %d after %v", tokens.First(), tokens.Grace())
	}
	if _, err := recoverWith("new other --first-token 90000000 --grace 0"); !errors.Is(err, store.ErrDirInUse) {
		t.Errorf("from a running node: %v", err)
	}
}

func TestRemovedMemberGetsAWarning(t *testing.T) {
	newMember(t)
	must(t, (&store.Dir{Path: "data"}).NoteRemoved())
	for _, said := range []string{mustBackUp(t), mustRecover(t, dest)} {
		if !strings.Contains(said, "was removed from its cluster") {
			t.Errorf("no warning in %q", said)
		}
	}
}

func TestRecoveryOfAMemberWithoutItsLog(t *testing.T) {
	newMember(t)
	must(t, os.CopyFS("stopped", os.DirFS("data")), os.RemoveAll("stopped/wal"))
	said := mustRecover(t, "stopped new --accept-loss")
	for _, want := range []string{"index:         2\n", "its log is missing", "The starting state is in new"} {
		if !strings.Contains(said, want) {
			t.Errorf("%q is not in:\n%s", want, said)
		}
	}
}

// ownFiles returns the contents of a gate's directory without its server.
func ownFiles(t *testing.T, dir string) map[string]string {
	all := contents(t, dir)
	maps.DeleteFunc(all, func(path, _ string) bool { return strings.HasPrefix(path, gatedir.ServerDir) })
	return all
}

func TestRecoveredGateHasAllItsFiles(t *testing.T) {
	newGate(t)
	want := ownFiles(t, "gate")
	want[gatedir.CheckSecretFile] = ""
	must(t, os.WriteFile("gate/"+gatedir.AccessFile, []byte("{}"), 0o600), backUp(t.Context(), "gate", dest))
	for _, from := range []string{dest, "gate"} {
		target := t.TempDir() + "/missing/new"
		said := mustRecover(t, from+" "+target)
		if got := ownFiles(t, target); !maps.Equal(got, want) || strings.Contains(said, "warning") {
			t.Errorf("from %s: got %q, want %q, after:\n%s", from, got, want, said)
		}
		gate := gatedir.At(target)
		must(t, gate.CheckStart(true), gate.CheckSecret(""), store.CheckStandalone(gate.Server))
	}
}

func TestRecoveryOfAGateChangesNothingIfItRefuses(t *testing.T) {
	newGate(t)
	must(t, backUp(t.Context(), "gate", dest))
	running, err := os.Create("gate/server/lock")
	must(t, err, syscall.Flock(int(running.Fd()), syscall.LOCK_EX))
	defer func() { must(t, running.Close()) }()
	before := contents(t, ".")
	for line, want := range map[string]string{
		dest + " gate":             "not empty",
		dest + " " + dest + "/new": "must stay unchanged",
		"gate new":                 "in use",
	} {
		if _, err := recoverWith(line); !strings.Contains(fmt.Sprint(err), want) || !maps.Equal(contents(t, "."), before) {
			t.Errorf("%s: got %v, want %q and no change", line, err, want)
		}
	}
}

func TestNoGateStartsFromAnInterruptedRecovery(t *testing.T) {
	newGate(t)
	mustRecover(t, "gate whole")
	whole, steps := ownFiles(t, "whole"), 0
	must(t, ondisk.Intercept(t, recovering(t, "gate", "new"), func(string) syscall.Errno {
		if _, err := os.Stat("new"); err != nil {
			return 0
		}
		steps++
		isEmpty := len(contents(t, "new")) == 1
		isRefused := errors.Is(gatedir.At("new").CheckStart(true), gatedir.ErrUnfinished)
		if !isEmpty && !isRefused && !maps.Equal(ownFiles(t, "new"), whole) {
			t.Errorf("a gate would start with %q", ownFiles(t, "new"))
		}
		return 0
	}))
	if steps < len(whole) {
		t.Errorf("only %d syncs for %d files", steps, len(whole))
	}
}

func TestRecoveryByRootFindsTheOwner(t *testing.T) {
	newGate(t)
	for path := range contents(t, ".") {
		if err := os.Chown(path, 4711, 4712); err != nil {
			t.Skipf("needs root: %v", err)
		}
	}
	must(t, backUp(t.Context(), "gate", dest), os.Mkdir("roots", 0o755), os.Mkdir("services", 0o700), os.Chown("services", 4713, 4714))
	for _, c := range []struct{ from, to, want string }{
		{dest, "new", "4711 4712"}, {dest, "roots", "4711 4712"}, {dest, "services", "4713 4714"}, {"node", "new-node", "4711 4712"},
	} {
		mustRecover(t, c.from+" "+c.to)
		for path := range contents(t, c.to) {
			info := stat(t, c.to, path)
			if got := fmt.Sprint(ownerOf(info)); got != c.want || info.Mode()&0o077 != 0 {
				t.Errorf("%s/%s has mode %v and belongs to %s, want %s", c.to, path, info.Mode(), got, c.want)
			}
		}
	}
}

func TestBackupAndRecoverySayThatTheSecretIsMissing(t *testing.T) {
	gate := newGate(t)
	expect := func(name string, want bool) {
		t.Helper()
		var errs strings.Builder
		must(t, Backup(t.Context(), []string{"gate", name}, io.Discard, &errs))
		for _, said := range []string{errs.String(), mustRecover(t, name)} {
			if got := strings.Contains(said, "/etc/ticketing/gate-secret"); got != want {
				t.Errorf("%s secret: got %q", name, said)
			}
		}
	}
	expect("generated", false)
	must(t, os.WriteFile("gate/"+gatedir.SecretFile, []byte("generated-before-one-was-supplied"), 0o600))
	expect("outdated", true)
	must(t, os.Remove("gate/"+gatedir.SecretFile), gate.WriteState(gatedir.State{Flags: gatedir.Flags{Semaphore: "door", OwnServer: true}}))
	expect("supplied", true)
}

func TestRecoveryOfAGateThatUsesACluster(t *testing.T) {
	gate := newGate(t)
	must(t, os.RemoveAll(gate.Server), gate.WriteState(gatedir.State{SecretFingerprint: gatedir.Fingerprint("given")}), backUp(t.Context(), "gate", dest))
	must(t, gatedir.At(dest).CheckStart(false))
	said := mustRecover(t, dest+" new")
	want := contents(t, "gate")
	want[gatedir.CheckSecretFile] = ""
	if !maps.Equal(contents(t, "new"), want) || !strings.Contains(said, clusterNote) || strings.Contains(said, "paused") {
		t.Errorf("got %q after:\n%s", contents(t, "new"), said)
	}
}

func TestRecoveryOfOnlyTheServerOfAGate(t *testing.T) {
	gate := newGate(t)
	must(t, backUp(t.Context(), "gate", dest))
	if said := mustRecover(t, dest+"/server new"); !strings.Contains(said, "only the server of a gate") {
		t.Errorf("no warning in %q", said)
	}
	if err := gatedir.At("new").CheckStart(true); !errors.Is(err, gatedir.ErrServerOnly) {
		t.Errorf("a gate in that directory: %v", err)
	}

	must(t, os.RemoveAll(gate.Server))
	mustRecover(t, dest+"/server gate/server")
	must(t, gate.CheckStart(true), gate.CheckSecret(""))
	if err := gate.CheckSecret("another"); !errors.Is(err, gatedir.ErrOtherSecret) {
		t.Errorf("with another secret: %v", err)
	}
}

func TestBackupPrintsTheWholeCommand(t *testing.T) {
	newGate(t)
	newTokenFile(t)
	for dir, flags := range map[string]string{
		"data":   "--to PEER --grace SECONDS",
		"gate":   "NEW_DIR --first-token auto --grace 0",
		"node":   "NEW_DIR " + standaloneFlags,
		"tokens": "NEW_DIR " + standaloneFlags,
	} {
		var said strings.Builder
		must(t, Backup(t.Context(), []string{dir, "backups/" + dir}, &said, io.Discard))
		if want := "ticketingd recover backups/" + dir + " " + flags + "\n"; !strings.HasSuffix(said.String(), want) {
			t.Errorf("got %q, want it to end in %q", said.String(), want)
		}
	}
}
