package store

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// runningNodes returns, for each kind of node, a function that starts one and returns its directory.
func runningNodes() map[string]func(t *testing.T) string {
	return map[string]func(t *testing.T) string{
		"PERSIST=tokens": func(t *testing.T) string { return openLeasedTokens(t).dir },
		"PERSIST=all": func(t *testing.T) string {
			dir := t.TempDir()
			d, st, err := OpenStandalone(dir, smallDisk(t), firstEntry)
			must(t, err)
			t.Cleanup(func() { _ = closed(d, st, nil) }) // its files may be gone
			return dir
		},
		"member": func(t *testing.T) string {
			d, err := Open(t.TempDir(), self, 1)
			must(t, err)
			t.Cleanup(func() { must(t, d.Close()) })
			return d.Path
		},
	}
}

func TestNoDeletedFileAdmitsASecondProcess(t *testing.T) {
	changes := map[string]func(t *testing.T, dir string){
		"lock deleted":  func(t *testing.T, dir string) { must(t, os.Remove(filepath.Join(dir, lockName))) },
		"lock replaced": replaceLock,
		"emptied": func(t *testing.T, dir string) {
			entries, err := os.ReadDir(dir)
			must(t, err)
			for _, entry := range entries {
				must(t, os.RemoveAll(filepath.Join(dir, entry.Name())))
			}
		},
	}
	for kind, run := range runningNodes() {
		for name, change := range changes {
			t.Run(kind+", "+name, func(t *testing.T) {
				dir := run(t)
				change(t, dir)
				wantExcluded(t, dir)
			})
		}
	}
}

func wantExcluded(t *testing.T, dir string) {
	t.Helper()
	attempts := firstStarts(t)
	attempts["a configuration check"] = checkUnlocked
	attempts["a recovery"] = func(dir string) error {
		return RecoverTokenFile(dir, t.TempDir(), peers.Terms{FirstToken: 2 * tokenBlock})
	}
	before := contentsOf(t, dir)
	for name, attempt := range attempts {
		if err := attempt(dir); !errors.Is(err, ErrDirInUse) {
			t.Errorf("%s returns %v", name, err)
		}
	}
	if !maps.Equal(before, contentsOf(t, dir)) {
		t.Error("a refused attempt has changed the directory")
	}
}

// The first node may start, and lose its lock file, after the second has looked for a claim.
func TestOnlyOneProcessGetsTheClaim(t *testing.T) {
	dir := openLeasedTokens(t).dir
	if _, err := claimDir(dir); !errors.Is(err, ErrDirInUse) {
		t.Errorf("a second claim returns %v", err)
	}
	replaceLock(t, dir)
	wantExcluded(t, dir)
}

func TestTheClaimOutlastsARepairOfTheLockAndEndsWithTheNode(t *testing.T) {
	dir := t.TempDir()
	tokens, err := OpenTokenFile(dir, 1)
	must(t, err)
	replaceLock(t, dir)
	_, err = tokens.Repair()
	must(t, err)
	replaceLock(t, dir)
	wantExcluded(t, dir)
	must(t, tokens.Close())
	must(t, firstStarts(t)["PERSIST=tokens"](dir))
}

func TestAScriptMayLockTheDirectoryBeforeOrAfterTheStart(t *testing.T) {
	dir := t.TempDir()
	script, err := os.Open(dir)
	must(t, err)
	defer func() { must(t, script.Close()) }()
	must(t, syscall.Flock(int(script.Fd()), syscall.LOCK_EX|syscall.LOCK_NB))
	tokens, err := OpenTokenFile(dir, 1)
	must(t, err)
	defer func() { must(t, tokens.Close()) }()
	must(t, syscall.Flock(int(script.Fd()), syscall.LOCK_UN))
	must(t, syscall.Flock(int(script.Fd()), syscall.LOCK_EX|syscall.LOCK_NB))
	replaceLock(t, dir)
	wantExcluded(t, dir)
}
