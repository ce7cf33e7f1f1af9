package store

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"testing"
)

func TestADeletedLockIsTakenAndMarkedAgain(t *testing.T) {
	tokens := openLeasedTokens(t)
	for _, deleted := range [][]string{{lockName}, {lockName, singleName}} {
		for _, name := range deleted {
			must(t, os.Remove(filepath.Join(tokens.dir, name)))
		}
		damage, err := tokens.Repair()
		if damage == nil || err != nil {
			t.Fatalf("without %s, the check finds %v, and fails with %v", deleted, damage, err)
		}
		if _, err := OpenTokenFile(tokens.dir, 1); !errors.Is(err, ErrDirInUse) {
			t.Fatalf("without %s, a second start returns %v", deleted, err)
		}
		damage, err = tokens.Repair()
		must(t, damage, err)
	}
	must(t, os.Remove(filepath.Join(tokens.dir, singleName)))
	wantRemedy(t, "only the new lock is left", Check(tokens.dir, ""), replaceTokenFile)
}

func TestTheLockOfASecondNodeIsNotReplaced(t *testing.T) {
	first := openLeasedTokens(t)
	must(t, os.Remove(filepath.Join(first.dir, lockName)))
	second, err := OpenTokenFile(first.dir, 1)
	must(t, err)
	defer func() { must(t, second.Close()) }()
	if _, err := first.Repair(); !errors.Is(err, ErrBeyondRepair) {
		t.Errorf("the check returned %v", err)
	}
	// The second node may also start between the check's look at the lock file and its repair.
	if err := first.restoreLock(); !errors.Is(err, ErrDirInUse) {
		t.Errorf("the repair returned %v", err)
	}
	must(t, second.verifyLock())
}

func TestARunningLogExcludesASecondNodeWithoutTheLockFile(t *testing.T) {
	standalone := t.TempDir()
	d, st, err := OpenStandalone(standalone, smallDisk(t), firstEntry)
	must(t, err)
	defer func() { must(t, closed(d, st, nil)) }()
	for _, dir := range []string{standalone, newRunningMember(t).dir.Path} {
		must(t, os.Remove(filepath.Join(dir, lockName)))
		before := contentsOf(t, dir)
		if err := checkUnlocked(dir); !errors.Is(err, ErrDirInUse) {
			t.Fatalf("the check returns %v", err)
		}
		if _, err := OpenSource(dir); !errors.Is(err, ErrDirInUse) {
			t.Errorf("a recovery returns %v", err)
		}
		for mode, start := range firstStarts(t) {
			if err := start(dir); !errors.Is(err, ErrDirInUse) {
				t.Errorf("%s: the start returns %v", mode, err)
			}
		}
		if !maps.Equal(before, contentsOf(t, dir)) {
			t.Error("a refused start has changed the directory")
		}
	}
}
