package store

import (
	"errors"
	"maps"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/peers"
)

func TestAnAppendBehindAHungCheckIsAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		path := t.TempDir()
		memberDir(t, path, 1)
		o := quietDisk(t)
		o.Slow = func() {}
		dir, state, err := startFrom(path, o)
		must(t, err)
		unlock := state.Integrity().log.lockWrites()
		stalled := false
		time.AfterFunc(2*o.Limit, func() {
			stalled = state.Stalled()
			unlock()
		})
		must(t, state.Log.StoreLog(&raft.Log{Index: 2, Term: 1}))
		if !stalled {
			t.Error("no stall was reported")
		}
		must(t, state.Close(), dir.Close())
	})
}

func TestNothingIsSavedIntoACopy(t *testing.T) {
	for name, outdate := range map[string]func(*runningMember) error{
		"older votes": func(m *runningMember) error { return m.Stable.SetUint64([]byte("vote"), 7) },
		"new inodes":  func(m *runningMember) error { return os.RemoveAll(m.Integrity().segments.dir) },
		"an older identity": func(m *runningMember) error {
			m.dir.ID.Starts++
			return m.dir.Save()
		},
	} {
		m := newRunningMember(t)
		old := contentsOf(t, m.dir.Path)
		must(t, outdate(m))
		writeAll(t, m.dir.Path, old)
		if m.dir.Save() == nil || m.dir.SavePeers(nil) == nil || m.Integrity().Recoverable() {
			t.Errorf("a copy with %s may be written to", name)
		}
	}
}

func TestADamagedSmallFileDoesNotPreventTheRepairOfTheLog(t *testing.T) {
	for name, harm := range map[string]func(dir string){
		"acked missing":    func(dir string) { must(t, os.Remove(filepath.Join(dir, ackedName))) },
		"identity missing": func(dir string) { must(t, os.Remove(filepath.Join(dir, identityName))) },
		"acked copied": func(dir string) {
			must(t, replaceFile(dir, ackedName, []byte(contentsOf(t, dir)[ackedName])))
		},
		"peers changed": func(dir string) {
			must(t, writeJSON(dir, peersName, map[string]peers.Start{peers.Incarnation{1}.String(): {Count: 2}}))
		},
	} {
		m := newRunningMember(t)
		files := m.Integrity()
		harm(m.dir.Path)
		m.append(1)
		must(t, os.Remove(withSuffix(files.segments.dir, ".wal")[0]))
		files.Verify()
		m.snapshot(nil)
		must(t, files.RepairFiles(), files.RepairLog())
		if err := m.restart(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func openLeasedTokens(t *testing.T) *TokenFile {
	tokens, err := OpenTokenFile(t.TempDir(), 1)
	must(t, err)
	t.Cleanup(func() { must(t, tokens.Close()) })
	must(t, tokens.Longest(time.Minute))
	return tokens
}

func TestAForeignTokenFileIsNeverOverwritten(t *testing.T) {
	tokens := openLeasedTokens(t)
	foreign := contentsOf(t, openLeasedTokens(t).dir)
	writeAll(t, tokens.dir, foreign)
	must(t, tokens.Shorten(0))
	if err := tokens.Reserve(2 * tokenBlock); !errors.Is(err, errReplaced) || !maps.Equal(foreign, contentsOf(t, tokens.dir)) {
		t.Errorf("got %v and the files %v", err, contentsOf(t, tokens.dir))
	}
}

func TestALoweredTokenFileIsRepaired(t *testing.T) {
	tokens := openLeasedTokens(t)
	lowered := tokens.now
	lowered.Reserved -= 8000
	lowered.Longest = time.Second
	must(t, writeJSON(tokens.dir, singleName, lowered))
	damage, err := tokens.Repair()
	var found singleFile
	must(t, err, readJSON(tokens.dir, singleName, &found))
	if damage == nil || found != tokens.now {
		t.Errorf("after the damage %v, the file has %+v", damage, found)
	}
}

func TestACopyOfATokenFileGetsOnlyWhatAGrantNeeds(t *testing.T) {
	tokens := openLeasedTokens(t)
	old := contentsOf(t, tokens.dir)
	must(t, os.RemoveAll(tokens.dir))
	writeAll(t, tokens.dir, old)
	must(t, tokens.Shorten(0))
	if !maps.Equal(old, contentsOf(t, tokens.dir)) {
		t.Error("the grace period was shortened")
	}
	must(t, tokens.Reserve(2*tokenBlock))
	if reserved, _, err := ReadTokenFile(tokens.dir); reserved < 2*tokenBlock {
		t.Errorf("tokens up to %d are reserved: %v", reserved, err)
	}
	if _, err := tokens.Repair(); !errors.Is(err, ErrBeyondRepair) {
		t.Errorf("the check returned %v", err)
	}
}

func TestASnapshotThatHitsAQuotaIsRetriedAfterAPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		files := newRunningMember(t).Integrity()
		writes := 0
		write := func() error {
			writes++
			_ = files.budget.failSnapshot(syscall.EDQUOT)
			return syscall.EDQUOT
		}
		for range 2 * quotaPause / time.Second {
			_ = files.TrySnapshot(write)
			<-time.After(time.Second)
		}
		files.Hurry()
		_ = files.TrySnapshot(write)
		_ = files.TrySnapshot(write)
		if writes != 4 {
			t.Errorf("%d writes, want two in a minute and two at the stop", writes)
		}
	})
}
