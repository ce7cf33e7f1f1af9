package recovery

import (
	"io"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

// recovering returns a step that recovers to the path target.
func recovering(t *testing.T, source, target string, flags ...string) func() error {
	return func() error {
		return RunContext(t.Context(), append([]string{source, target}, flags...), io.Discard, io.Discard)
	}
}

func lockUnsynced(dir string) ondisk.Rule {
	return ondisk.Unsynced("create "+dir+"/lock", "a start creates it again")
}

func TestABackupIsOnDiskBeforeItGetsItsName(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		newGate(t)
		newTokenFile(t)
		for _, source := range []string{"data", "node", "tokens", "gate"} {
			disk.Step(source, func() error { return backUp(t.Context(), source, filepath.Join(disk.Root, source)) },
				ondisk.InOrder("rename "+source))
		}
	})
}

func TestADownloadIsOnDiskBeforeOlderOnesGo(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		newStandalone(t)
		node := serveBytes(t, tarOf(t, "node"))
		disk.Step("to a file", func() error { return backUp(t.Context(), "--from", node, filepath.Join(disk.Root, "file")) })

		cluster, err := tokenSequence("node")
		older := archiveName(time.Unix(0, 0), cluster)
		must(t, err, os.WriteFile(filepath.Join(disk.Root, older), nil, 0o600))
		disk.Settle()
		disk.Step("with --keep", func() error { return backUp(t.Context(), "--from", node, "--keep", "1", disk.Root) },
			ondisk.SyncedBefore("remove "+older), ondisk.Unsynced("remove "+older, "the next backup deletes it again"))
	})
}

// checkRecoveries recovers each kind of directory that newGate and newTokenFile have made.
func checkRecoveries(t *testing.T, disk *ondisk.Disk) {
	const server = "/" + gatedir.ServerDir
	terms := strings.Fields(terms)
	step := func(source, target string, flags []string, rules ...ondisk.Rule) {
		t.Helper()
		rules = append(rules, lockUnsynced(target), lockUnsynced(target+server))
		disk.Step(source+" to "+target, recovering(t, source, filepath.Join(disk.Root, target), flags...), rules...)
	}
	must(t, os.CopyFS("member", os.DirFS("data")))
	step("member", "above/member", nil)
	step("node", "node", terms)
	step("tokens", "tokens", terms)

	// No gate may start with a part of its files, so the mark is the first on disk and the last to go.
	unfinished := "far/above/gate/" + gatedir.UnfinishedFile
	step("gate", "far/above/gate", nil, ondisk.InOrder("create "+unfinished, "fsync "+unfinished),
		ondisk.SyncedBefore("create far/above/gate"+server), ondisk.SyncedBefore("remove "+unfinished))

	gate := gatedir.At(filepath.Join(disk.Root, "far/above/gate"))
	must(t, os.RemoveAll(gate.Server), os.Remove(filepath.Join(gate.Path, gatedir.CheckSecretFile)))
	disk.Settle()
	step("gate"+server, "far/above/gate"+server, nil, ondisk.InOrder("create far/above/gate/"+gatedir.CheckSecretFile))

	must(t, os.CopyFS("gate", os.DirFS("data")))
	step("gate", "shared", nil, ondisk.SyncedBefore("remove shared/"+gatedir.UnfinishedFile))
}

func TestARecoveryIsOnDiskWhenItEnds(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		newGate(t)
		newTokenFile(t)
		checkRecoveries(t, disk)
	})
}

// Root also changes owners. Any other user becomes root in a user namespace, where it has no other
// user to give the files to, but makes the same calls for a directory.
func TestOwnersAreOnDiskWhenRootsRecoveryEnds(t *testing.T) {
	var asRoot []string
	if os.Geteuid() != 0 {
		asRoot = []string{"unshare", "--map-root-user"}
	}
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		newGate(t)
		newTokenFile(t)
		for path := range contents(t, ".") {
			_ = os.Chown(path, 4711, 4712) // it fails in a user namespace
		}
		checkRecoveries(t, disk)
		disk.Step("a backup", func() error { return backUp(t.Context(), "node", filepath.Join(disk.Root, "backup")) },
			ondisk.InOrder("chown "+partialPrefix+"*/single.json"))
	}, asRoot...)
}

// A whole recovery shows each of these only for some users: root syncs the directory again when it
// gives it away, and nobody else gives files away.
func TestEachPartOfARecoveryIsOnDiskByItself(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		old := newGate(t)
		self := owner{os.Geteuid(), os.Getegid()}
		disk.Step("filling a gate's directory", func() error { return fillGate(old, gatedir.At(disk.Root), self, nil, io.Discard) })

		root, err := os.OpenRoot(disk.Root)
		must(t, err)
		disk.Step("giving a file away", func() error { return giveFile(root, gatedir.SecretFile, self.user, self.group) })
		must(t, root.Close())
	})
}

func TestNoDownloadSucceedsAfterAFailedSync(t *testing.T) {
	newMember(t)
	node := serveBytes(t, tarOf(t, "data"))
	ondisk.FailEachSync(t, func() func() error {
		must(t, os.RemoveAll(dest))
		return func() error { return backUp(t.Context(), "--from", node, dest) }
	})
}

// The state is complete by the time that it changes its owner, so a failure there is only a warning.
func TestNoRecoveryIsSilentAboutAFailedSync(t *testing.T) {
	newGate(t)
	ondisk.FailEachSync(t, func() func() error {
		must(t, os.RemoveAll("new"))
		return func() error {
			said, err := recoverWith("gate new/gate")
			if strings.Contains(said, syscall.EIO.Error()) {
				return syscall.EIO
			}
			return err
		}
	})
}
