package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// smallDisk does not preallocate segments, so that directories are quick to copy.
func smallDisk(t *testing.T) Options {
	o := quietDisk(t)
	o.Files = &scarceFiles{}
	return o
}

func firstEntry(_ *Identity, st *State) error { return st.Log.StoreLog(&raft.Log{Index: 1, Term: 1}) }

// migrated opens dir with PERSIST=all, verifies its log and returns its identity.
func migrated(t *testing.T, dir string) Identity {
	t.Helper()
	must(t, CheckStandalone(dir))
	d, st, err := OpenStandalone(dir, smallDisk(t), firstEntry)
	must(t, err)
	if last, err := st.Log.LastIndex(); err != nil || last != 1 {
		t.Errorf("the log ends at %d, %v; want 1", last, err)
	}
	must(t, st.Close(), d.Close())
	return d.ID
}

// crashImages migrates dir, and returns a copy of it as of each sync.
func crashImages(t *testing.T, dir string) (images []string) {
	migrate := func() error { return closed(OpenStandalone(dir, smallDisk(t), firstEntry)) }
	must(t, ondisk.Intercept(t, migrate, func(string) syscall.Errno {
		image := t.TempDir()
		must(t, os.CopyFS(image, os.DirFS(dir)))
		images = append(images, image)
		return 0
	}))
	return images
}

// closed ends what a start has opened.
func closed(d *Dir, st *State, err error) error {
	if err != nil {
		return err
	}
	return errors.Join(st.Close(), d.Close())
}

func TestMigrationSurvivesACrashAtEachStep(t *testing.T) {
	dir := t.TempDir()
	old, err := OpenTokenFile(dir, 5000)
	must(t, err)
	must(t, old.Longest(time.Minute), old.Close())
	images, committed := crashImages(t, dir), 0
	for step, image := range images {
		issued, _ := old.Kept()
		// Before the commit, a node with PERSIST=tokens may use the directory and issue more tokens.
		if f, err := OpenTokenFile(image, 1); errors.Is(err, errNeedsPersistAll) {
			committed++
		} else {
			must(t, err)
			if committed > 0 || f.First() <= issued || f.Grace() < time.Minute {
				t.Errorf("step %d: the token file opens at token %d with a grace period of %v", step, f.First(), f.Grace())
			}
			issued, _ = f.Kept()
			must(t, f.Close())
		}
		if id := migrated(t, image); id.Terms.FirstToken <= issued || id.Terms.Grace < time.Minute || id.Cluster != old.Sequence() {
			t.Errorf("step %d: migrated to %+v after token %d", step, id, issued)
		}
	}
	if committed == 0 || committed == len(images) {
		t.Errorf("%d of %d crashes were after the commit; want some on each side", committed, len(images))
	}
}

func TestFirstStandaloneStartSurvivesACrashAtEachStep(t *testing.T) {
	for step, image := range crashImages(t, t.TempDir()) {
		if id := migrated(t, image); id.Terms.FirstToken != 1 || id.Terms.Grace != 0 {
			t.Errorf("step %d: %+v, want token 1 and no grace period", step, id.Terms)
		}
	}
}

func TestDamagedStandaloneDirectoryIsRejected(t *testing.T) {
	for _, lost := range []string{singleName, "raft", "raft/identity.json", "raft/wal"} {
		dir := t.TempDir()
		migrated(t, dir)
		must(t, os.RemoveAll(filepath.Join(dir, lost)))
		_, _, err := OpenStandalone(dir, smallDisk(t), firstEntry)
		for _, err := range []error{err, CheckStandalone(dir)} {
			if err == nil || !strings.Contains(err.Error(), "FIRST_TOKEN") {
				t.Errorf("without %s: %v; want recovery advice", lost, err)
			}
		}
	}
}

func TestDamagedStandaloneNodeAdvisesRecoveryFirst(t *testing.T) {
	empty := func(path string) error { return os.Truncate(path, 0) }
	for _, lost := range []string{singleName, "raft/wal/" + walMetaName} {
		for _, harm := range []func(string) error{os.Remove, empty} {
			dir := t.TempDir()
			migrated(t, dir)
			must(t, harm(filepath.Join(dir, lost)))
			_, _, err := OpenStandalone(dir, smallDisk(t), firstEntry)
			for _, err := range []error{err, CheckStandalone(dir)} {
				first, _, _ := strings.Cut(fmt.Sprint(err), "FIRST_TOKEN")
				if !strings.Contains(first, filepath.Base(lost)) || !strings.Contains(first, "`ticketingd recover`") {
					t.Errorf("without %s: %v; want its name, and the recovery as the first advice", lost, err)
				}
			}
			_, _, err = salvage(dir)
			must(t, err)
		}
	}
}

func TestDirectoryNameIsNotAPattern(t *testing.T) {
	for _, name := range []string{"node[1]", "node[", `node\1`} {
		dir := filepath.Join(t.TempDir(), name)
		memberDir(t, dir, 1)
		must(t, Check(dir, self))
		migrated(t, dir+"-standalone")
	}
}
