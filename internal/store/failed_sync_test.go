package store

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

func TestNoStepSucceedsAfterAFailedSync(t *testing.T) {
	setSegmentSize(t, 4096)
	// Each prepares a directory that does not exist yet, and returns the step.
	for name, prepare := range map[string]func(t *testing.T, dir string) func() error{
		"reserving tokens": func(_ *testing.T, dir string) func() error {
			return func() error {
				tokens, err := OpenTokenFile(dir, 1)
				if err != nil {
					return err
				}
				return errors.Join(tokens.Reserve(2*tokenBlock), tokens.Close())
			}
		},
		"a migration": func(t *testing.T, dir string) func() error {
			return func() error { return closed(OpenStandalone(dir, tolerantDisk(t), firstEntry)) }
		},
		"a recovery and its adoption": func(t *testing.T, dir string) func() error {
			return func() error {
				if err := new(Source).WriteRecovered(dir, Recovered{}, writeState, readsBack); err != nil {
					return err
				}
				return AdoptRecovered(dir, tolerantDisk(t), anyTerms, storeFirstEntry)
			}
		},
		"two appends after a torn write": onMember(func(m *runningMember) error {
			if err := storeBatch(m.State, 1, 3, 3); err != nil {
				return err
			}
			return storeBatch(m.State, 1, 4, 4)
		}),
		"overwriting an entry": onMember(func(m *runningMember) error { return m.Log.DeleteRange(2, 2) }),
		"a snapshot":           onMember(func(m *runningMember) error { return storeSnapshot(m.State, 1, 2) }),
		"the mark of a loss":   onMember(func(m *runningMember) error { return m.dir.SaveCommitMark(CommitMark{Lost: true}) }),
		"saving the identity":  onMember(func(m *runningMember) error { return m.dir.Save() }),
		"a repair": onMember(func(m *runningMember) error {
			return errors.Join(os.Remove(filepath.Join(m.dir.Path, ackedName)), m.Integrity().RepairFiles())
		}),
	} {
		t.Run(name, func(t *testing.T) {
			ondisk.FailEachSync(t, func() func() error { return prepare(t, filepath.Join(t.TempDir(), "data")) })
		})
	}
}

// tolerantDisk leaves it to the test to judge a failure.
func tolerantDisk(t *testing.T) Options {
	o := quietDisk(t)
	o.Fail = func(error) {}
	return o
}

// onMember prepares a step of a running member with two entries, and a torn write behind them.
func onMember(step func(*runningMember) error) func(t *testing.T, dir string) func() error {
	return func(t *testing.T, dir string) func() error {
		memberDir(t, dir, 2)
		must(t, overwrite(withSuffix(filepath.Join(dir, walName), ".wal")[0], 2000))
		d, st, err := startFrom(dir, tolerantDisk(t))
		must(t, err)
		m := &runningMember{State: st, t: t, dir: d}
		t.Cleanup(m.stop)
		return func() error { return step(m) }
	}
}

func TestAnInterruptedSyncIsRepeated(t *testing.T) {
	file, err := systemFiles().Create(t.TempDir(), "segment", 4096)
	must(t, err, file.Sync())
	syncs := 0
	must(t, ondisk.Intercept(t, file.Sync, func(string) syscall.Errno {
		syncs++
		if syncs == 1 {
			return syscall.EINTR
		}
		return 0
	}), file.Close())
	if syncs != 2 {
		t.Errorf("%d syncs, want 2", syncs)
	}
}
