package store

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/peers"
)

func TestADeletedLockIsTakenAndMarkedAgain(t *testing.T) {
	tokens := openLeasedTokens(t)
	dropClaim(t, tokens.lock)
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

// replaceLock does what `rm lock; touch lock` does.
func replaceLock(t *testing.T, dir string) {
	must(t, os.Remove(filepath.Join(dir, lockName)))
	writeAll(t, dir, map[string]string{lockName: ""})
}

// dropClaim leaves a running node with the protection that it has beside a release before 1.19.0, or
// on another system than Linux.
func dropClaim(t *testing.T, lock *dirLock) {
	unclaimed, err := os.Open(lock.dir.Name())
	must(t, err, lock.dir.Close())
	lock.above.close()
	lock.dir, lock.above = unclaimed, nil
}

// setLimit sets a field of syscall.Rlimit, which is signed on FreeBSD.
func setLimit[T int64 | uint64](field *T, value uint64) { *field = T(value) }

// withSpareDescriptors runs op while the process can open no file, or only one.
func withSpareDescriptors(t *testing.T, spare uint64, op func() error) error {
	var limit syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit))
	next, err := os.Open(t.TempDir())
	must(t, err)
	lowered := limit
	setLimit(&lowered.Cur, uint64(next.Fd())+spare)
	must(t, next.Close())
	must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &lowered))
	defer func() { must(t, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)) }()
	return op()
}

func TestAReplacedLockIsTakenOnceItIsFree(t *testing.T) {
	tokens := openLeasedTokens(t)
	dropClaim(t, tokens.lock)
	before := contentsOf(t, tokens.dir)
	replaceLock(t, tokens.dir)
	must(t, os.Remove(filepath.Join(tokens.dir, singleName)))
	probe, err := lockDir(tokens.dir)
	must(t, err)
	if _, err := tokens.Repair(); err == nil || exists(tokens.dir, singleName) {
		t.Errorf("while another process has the lock, the check returns %v", err)
	}
	must(t, probe.Close())

	damage, err := tokens.Repair()
	if damage == nil || err != nil || !maps.Equal(before, contentsOf(t, tokens.dir)) {
		t.Fatalf("the check finds %v, and fails with %v", damage, err)
	}
	if _, err := OpenTokenFile(tokens.dir, 1); !errors.Is(err, ErrDirInUse) {
		t.Errorf("a second start returns %v", err)
	}
}

func TestAShortageOnlyPostponesTheRepairOfTheLock(t *testing.T) {
	tokens := openLeasedTokens(t)
	must(t, os.Remove(filepath.Join(tokens.dir, lockName)))
	err := withSpareDescriptors(t, 1, tokens.restoreLock)
	if !outOfDescriptors(err) || errors.Is(err, ErrBeyondRepair) {
		t.Errorf("the repair returned %v", err)
	}
	_, err = tokens.Repair()
	must(t, err)
	must(t, tokens.verifyLock())
}

func TestAnOlderCopyInTheNodesOwnDirectoryIsBroughtUpToDate(t *testing.T) {
	tokens := openLeasedTokens(t)
	old := contentsOf(t, tokens.dir)
	must(t, tokens.Reserve(2*tokenBlock))
	current := contentsOf(t, tokens.dir)
	replaceLock(t, tokens.dir)
	writeAll(t, tokens.dir, old)
	must(t, tokens.Shorten(0))
	if !maps.Equal(old, contentsOf(t, tokens.dir)) {
		t.Error("the grace period was shortened")
	}
	if _, err := tokens.Repair(); err != nil || !maps.Equal(current, contentsOf(t, tokens.dir)) {
		t.Errorf("the check returned %v, and left %v", err, contentsOf(t, tokens.dir))
	}
}

func TestOtherStateInTheNodesOwnDirectoryIsLeftAlone(t *testing.T) {
	starts := firstStarts(t)
	for name, fill := range map[string]func(dir string, old map[string]string) error{
		"another sequence": func(dir string, _ map[string]string) error { return starts["PERSIST=tokens"](dir) },
		"a member":         func(dir string, _ map[string]string) error { return starts["member"](dir) },
		"a later start": func(dir string, old map[string]string) error {
			writeAll(t, dir, old)
			return starts["PERSIST=tokens"](dir)
		},
		"a backup": func(dir string, old map[string]string) error {
			writeAll(t, dir, old)
			_, err := MarkBackup(dir)
			return err
		},
		"a recovered state": func(dir string, _ map[string]string) error {
			source, _ := openSource(t)
			return source.WriteRecovered(dir, Recovered{}, writeState, readsBack)
		},
	} {
		tokens := openLeasedTokens(t)
		dropClaim(t, tokens.lock)
		old := contentsOf(t, tokens.dir)
		must(t, os.Remove(filepath.Join(tokens.dir, lockName)))
		must(t, os.Remove(filepath.Join(tokens.dir, singleName)))
		must(t, fill(tokens.dir, old))
		before := contentsOf(t, tokens.dir)
		if _, err := tokens.Repair(); !errors.Is(err, ErrBeyondRepair) {
			t.Errorf("%s: the check returned %v", name, err)
		}
		if !maps.Equal(before, contentsOf(t, tokens.dir)) {
			t.Errorf("%s: the check has changed the directory", name)
		}
		if err := checkUnlocked(tokens.dir); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// An older copy has counted fewer starts, so only the rest of single.json shows that it was used.
func TestAStartFromAnOlderCopySupersedesTheNode(t *testing.T) {
	for name, start := range map[string]func(dir string) error{
		"with higher tokens": func(dir string) error {
			file, err := OpenTokenFile(dir, 100*tokenBlock)
			if err != nil {
				return err
			}
			return file.Close()
		},
		"with a log": firstStarts(t)["PERSIST=all"],
	} {
		dir := t.TempDir()
		restart := firstStarts(t)["PERSIST=tokens"]
		must(t, restart(dir))
		old := contentsOf(t, dir)
		must(t, restart(dir))
		tokens, err := OpenTokenFile(dir, 1)
		must(t, err)
		dropClaim(t, tokens.lock)
		must(t, os.Remove(filepath.Join(dir, lockName)))
		writeAll(t, dir, old)
		must(t, start(dir))
		before := contentsOf(t, dir)
		if _, err := tokens.Repair(); !errors.Is(err, ErrSuperseded) {
			t.Errorf("%s: the check returned %v", name, err)
		}
		must(t, tokens.Close())
		if !maps.Equal(before, contentsOf(t, dir)) {
			t.Errorf("%s: the node has changed the directory", name)
		}
	}
}

func TestALockThatCouldNotBeMarkedIsMarkedLater(t *testing.T) {
	tokens := openLeasedTokens(t)
	must(t, tokens.lock.file.Truncate(0)) // as a full disk leaves a new lock file
	_, err := tokens.Repair()
	if err != nil || !hasMark(tokens.dir, standaloneMark) {
		t.Errorf("the check returned %v, and left %v", err, contentsOf(t, tokens.dir))
	}
}

func TestTheLockOfASecondNodeIsNotReplaced(t *testing.T) {
	first := openLeasedTokens(t)
	dropClaim(t, first.lock)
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
	member := newRunningMember(t).dir
	dropClaim(t, d.lock)
	dropClaim(t, member.lock)
	for _, dir := range []string{standalone, member.Path} {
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

func TestTheRecoveryOfATokenFileIgnoresTheWorkingDirectory(t *testing.T) {
	from := t.TempDir()
	must(t, firstStarts(t)["PERSIST=tokens"](from))
	must(t, os.Remove(filepath.Join(from, lockName)))
	t.Chdir(newRunningMember(t).dir.Path)
	must(t, RecoverTokenFile(from, t.TempDir(), peers.Terms{FirstToken: 2 * tokenBlock}))
}

func TestARunningLogExcludesASecondNodeBesideANewLockFile(t *testing.T) {
	standalone := t.TempDir()
	d, st, err := OpenStandalone(standalone, smallDisk(t), firstEntry)
	must(t, err)
	defer func() { must(t, closed(d, st, nil)) }()
	member := newRunningMember(t).dir
	dropClaim(t, d.lock)
	dropClaim(t, member.lock)
	for _, dir := range []string{standalone, member.Path} {
		want := "DATA_DIR " + dir + ": " + ErrDirInUse.Error()
		if err := checkUnlocked(dir); err == nil || err.Error() != want {
			t.Errorf("with both locks held, the check returns %v", err)
		}
		replaceLock(t, dir)
		if err := checkUnlocked(dir); !errors.Is(err, ErrDirInUse) {
			t.Errorf("the check returns %v", err)
		}
		if _, err := OpenSource(dir); !errors.Is(err, ErrDirInUse) {
			t.Fatalf("a recovery returns %v", err)
		}
		before := contentsOf(t, dir)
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

func TestAProbeOfTheLogRefusesNobody(t *testing.T) {
	dir := formerMember(t, overwritten)
	probe, err := os.Open(filepath.Join(dir, walName, walMetaName))
	must(t, err)
	defer func() { must(t, probe.Close()) }()
	must(t, syscall.Flock(int(probe.Fd()), syscall.LOCK_SH))
	must(t, checkUnlocked(dir))
	source, err := OpenSource(dir)
	must(t, err)
	must(t, source.Close())
	node, err := Open(dir, self, 1)
	must(t, err)
	must(t, node.Close())
}

func TestRecoveriesExcludeOnlyNodesWithoutTheLockFile(t *testing.T) {
	first, dir := openSource(t)
	must(t, os.Remove(filepath.Join(dir, lockName)))
	second, err := OpenSource(dir)
	must(t, err)
	must(t, second.Close())
	if _, err := Open(dir, self, 1); !errors.Is(err, ErrDirInUse) {
		t.Fatalf("a start during a recovery returns %v", err)
	}
	must(t, first.Close())
	must(t, checkUnlocked(dir))
}

func TestAFailedLockNamesItsCause(t *testing.T) {
	used := formerMember(t, overwritten)
	original := flock
	t.Cleanup(func() { flock = original })
	flock = func(int, int) error { return syscall.ENOLCK }
	attempts := firstStarts(t)
	attempts["a configuration check"] = func(string) error { return checkUnlocked(used) }
	for name, attempt := range attempts {
		if err := attempt(t.TempDir()); !errors.Is(err, syscall.ENOLCK) || errors.Is(err, ErrDirInUse) {
			t.Errorf("%s returns %v", name, err)
		}
	}
}

// NFS locks exclusively only through a descriptor that can write.
func TestExclusiveProbesOpenTheirFileForWriting(t *testing.T) {
	dir := formerMember(t, overwritten)
	original := flock
	t.Cleanup(func() { flock = original })
	flock = func(fd, how int) error {
		flags, err := unix.FcntlInt(uintptr(fd), unix.F_GETFL, 0)
		must(t, err)
		if how&unix.LOCK_EX != 0 && flags&unix.O_ACCMODE == unix.O_RDONLY {
			return syscall.EBADF
		}
		return original(fd, how)
	}
	must(t, checkUnlocked(dir))
	must(t, os.Remove(filepath.Join(dir, lockName)))
	must(t, checkUnlocked(dir))
}
