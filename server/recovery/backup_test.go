package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/store"
	"github.com/ticketing-go/ticketing/internal/storelayout"
	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

func must(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// member is the open store of a running member, with small segments. Its directory is "data" in the working directory, beside the
// empty "backups".
type member struct {
	t     *testing.T
	state *store.State
	last  uint64
}

const dest = "backups/new"

func newMember(t *testing.T) *member {
	size := wal.DefaultSegmentSize
	wal.DefaultSegmentSize = 4096
	t.Cleanup(func() { wal.DefaultSegmentSize = size })
	t.Chdir(t.TempDir())
	dir, err := store.Open("data", "127.0.0.1:1", 1)
	must(t, err)
	state, err := dir.Create(store.Options{Limit: time.Minute, Fail: func(err error) { t.Error(err) }, Log: hclog.NewNullLogger()})
	must(t, err)
	t.Cleanup(func() { must(t, state.Close(), dir.Close()) })
	dir.ID.Formed = true
	must(t, dir.Save(), os.Mkdir("backups", 0o700))
	m := &member{t: t, state: state}
	m.compact()
	m.awaitDeletions()
	return m
}

// awaitDeletions returns when the old segments are gone, so that the directory no longer changes.
// The store deletes them in the background, and waits for that before it creates a snapshot.
func (m *member) awaitDeletions() {
	must(m.t, m.createSnapshot().Cancel())
}

func (m *member) createSnapshot() raft.SnapshotSink {
	_, addresses := raft.NewInmemTransport("")
	sink, err := m.state.Snapshots.Create(raft.SnapshotVersionMax, m.last, 1, raft.Configuration{}, 1, addresses)
	must(m.t, err)
	return sink
}

// fillSegment ends with a small entry, which waits for the next segment to be created.
func (m *member) fillSegment() {
	for _, size := range []int{wal.DefaultSegmentSize, 1} {
		m.last++
		must(m.t, m.state.Log.StoreLog(&raft.Log{Index: m.last, Term: 1, Type: raft.LogNoop, Data: make([]byte, size)}))
	}
}

// compact takes a snapshot, deletes the segments before it, and appends to the log.
func (m *member) compact() {
	m.fillSegment()
	sink := m.createSnapshot()
	table := locktable.NewRecovery()
	table.Finish()
	must(m.t, table.WriteSnapshot(sink), sink.Close(), m.state.Log.DeleteRange(0, m.last-1))
	m.fillSegment()
}

// backUpHeld backs up "data" to dest, and calls atSync at the sync that ends each step.
func backUpHeld(ctx context.Context, t *testing.T, atSync func(path string) syscall.Errno) error {
	return ondisk.Intercept(t, func() error { return backUp(ctx, "data", dest) }, atSync)
}

// atEachStep calls run repeatedly. It gives it a backup, which has event at a later step each time.
func atEachStep(t *testing.T, event func() syscall.Errno, run func(backup func(context.Context) error)) {
	step, at := 0, 0
	backup := func(ctx context.Context) error {
		step = 0
		return backUpHeld(ctx, t, func(string) syscall.Errno {
			step++
			if step == at {
				return event()
			}
			return 0
		})
	}
	must(t, backup(t.Context()))
	steps := step
	for at = 1; at <= steps; at++ {
		must(t, os.RemoveAll(dest))
		run(backup)
	}
}

func backUp(ctx context.Context, args ...string) error {
	return Backup(ctx, args, io.Discard, io.Discard)
}

func mustBackUp(t *testing.T) (warnings string) {
	t.Helper()
	var errs strings.Builder
	must(t, Backup(t.Context(), []string{"data", dest}, io.Discard, &errs))
	return errs.String()
}

func expectEntries(t *testing.T, last uint64) {
	t.Helper()
	source, err := store.OpenSource(dest)
	must(t, err)
	found, err := read(source)
	must(t, err, source.Close())
	if !found.history.Complete || found.history.Index < last {
		t.Errorf("the backup has %+v, want entry %d", found.history, last)
	}
}

func expectNothingLeft(t *testing.T, err, want error) {
	t.Helper()
	if left := contents(t, "backups"); !errors.Is(err, want) || len(left) > 1 {
		t.Errorf("got %v and %d files, want %v and none", err, len(left)-1, want)
	}
}

// contents maps each path in dir, including ".", to its content.
func contents(t *testing.T, dir string) map[string]string {
	all := map[string]string{}
	must(t, fs.WalkDir(os.DirFS(dir), ".", func(path string, entry fs.DirEntry, err error) error {
		var content []byte
		if err == nil && entry.Type().IsRegular() {
			content, err = os.ReadFile(filepath.Join(dir, path))
		}
		all[path] = string(content)
		return err
	}))
	return all
}

// marked returns the contents of the backup of a directory with these.
func marked(original map[string]string) map[string]string {
	all := maps.Clone(original)
	all[storelayout.Refused] = storelayout.BackupMark
	return all
}

func stat(t *testing.T, parts ...string) fs.FileInfo {
	info, err := os.Lstat(filepath.Join(parts...))
	must(t, err)
	return info
}

func TestBackupIsAPrivateCopy(t *testing.T) {
	newMember(t)
	hole := strings.Repeat("\x00", 2*blockBytes)
	must(t, os.WriteFile("data/sparse", []byte(hole+"x"+hole), 0o644), os.Chmod("data", 0o755))
	want := contents(t, "data")
	if warnings := mustBackUp(t); warnings != "" {
		t.Errorf("warned %q", warnings)
	}
	if !maps.Equal(contents(t, dest), marked(want)) || !maps.Equal(contents(t, "data"), want) {
		t.Error("the copy differs, or the original has changed")
	}
	for path := range want {
		if info := stat(t, dest, path); info.Mode()&0o077 != 0 || !info.ModTime().Equal(stat(t, "data", path).ModTime()) {
			t.Errorf("%s has mode %v and time %v", path, info.Mode(), info.ModTime())
		}
	}
}

// Two compactions also delete every snapshot that the backup may have listed.
func TestBackupAcrossCompactionsAtEachStep(t *testing.T) {
	m := newMember(t)
	m.compact()
	m.awaitDeletions()
	atEachStep(t, func() syscall.Errno {
		m.compact()
		m.compact()
		return 0
	}, func(backup func(context.Context) error) {
		acknowledged := m.last
		must(t, backup(t.Context()))
		expectEntries(t, acknowledged)
	})
}

func TestBackupKeepsUpWithALogThatIsDeletedUnderEveryCopy(t *testing.T) {
	m := newMember(t)
	acknowledged := m.last
	must(t, backUpHeld(t.Context(), t, func(path string) syscall.Errno {
		if strings.HasSuffix(path, ".wal") {
			m.compact()
		}
		return 0
	}))
	expectEntries(t, acknowledged)
}

func TestFailureAtEachStepLeavesNothing(t *testing.T) {
	newMember(t)
	atEachStep(t, func() syscall.Errno { return syscall.EIO }, func(backup func(context.Context) error) {
		expectNothingLeft(t, backup(t.Context()), syscall.EIO)
	})
}

func TestCancellationAtEachStepLeavesAllOrNothing(t *testing.T) {
	m := newMember(t)
	var interrupt func()
	tooLate := 0
	atEachStep(t, func() syscall.Errno {
		interrupt()
		return 0
	}, func(backup func(context.Context) error) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		interrupt = cancel
		if err := backup(ctx); err != nil {
			expectNothingLeft(t, err, context.Canceled)
			return
		}
		tooLate++
		expectEntries(t, m.last)
	})
	if tooLate != 1 {
		t.Errorf("%d canceled backups succeeded, want only the one after the rename", tooLate)
	}
}

func TestBackupRejectsDamage(t *testing.T) {
	for _, pattern := range []string{"wal/*.wal", "snapshots/*/state.bin", "acked", "identity.json"} {
		t.Run(pattern, func(t *testing.T) {
			newMember(t)
			files, err := filepath.Glob("data/" + pattern)
			must(t, err, os.Truncate(files[len(files)-1], 5))
			expectNothingLeft(t, backUp(t.Context(), "data", dest), errUnverified)
		})
	}
}

func TestBackupNeedsANewDestOutsideDir(t *testing.T) {
	newMember(t)
	must(t, os.WriteFile("file", []byte("x"), 0o600), os.Symlink("nowhere", "broken"), os.Symlink("data/wal", "link"))
	must(t, os.Mkdir("disk", 0o700), os.Symlink("../disk", "data/audit"))
	before := contents(t, ".")
	for want, paths := range map[error][]string{
		errDestExists:   {"backups", "backups/", "file", "broken", "broken/", "data", ".", "..", "/"},
		errDestInside:   {"data/new", "data/wal/new", "link/new", "link/../new", "disk/new"},
		fs.ErrNotExist:  {"unmounted/new"},
		syscall.ENOTDIR: {"file/new"},
		ErrBackupUsage:  {"", "--force"},
	} {
		for _, path := range paths {
			if err := backUp(t.Context(), "data", path); !errors.Is(err, want) || !maps.Equal(contents(t, "."), before) {
				t.Errorf("%q: got %v, want %v and no change", path, err, want)
			}
		}
	}
	must(t, backUp(t.Context(), "link/..", "data [1]/"))
}

func TestBackupSparesADestThatAppearsMeanwhile(t *testing.T) {
	newMember(t)
	for _, create := range []func() error{
		func() error { return os.MkdirAll(dest, 0o700) },
		func() error { return os.WriteFile(dest, nil, 0o600) },
	} {
		err := backUpHeld(t.Context(), t, func(string) syscall.Errno {
			must(t, create())
			return 0
		})
		if err == nil || !maps.Equal(contents(t, "backups"), map[string]string{".": "", "new": ""}) {
			t.Errorf("got %v, want an error and only the other's file", err)
		}
		must(t, os.Remove(dest))
	}
}

func TestBackupFollowsLinksAndOmitsWhatIsNoData(t *testing.T) {
	m := newMember(t)
	want := contents(t, "data")
	must(t, os.Rename("data/wal", "disk"), os.Symlink("../disk", "data/wal"))
	must(t, os.Rename("data", "private"), os.Symlink("private", "data"))
	must(t, os.Symlink("nowhere", "data/broken"), os.Symlink(".", "data/loop"), syscall.Mkfifo("data/pipe", 0o600))
	must(t, os.Mkdir("data/lost+found", 0o700), os.Mkdir("data/snapshots/1-9-9.tmp", 0o700))
	if warnings := mustBackUp(t); strings.Count(warnings, "is not copied") != 3 || !maps.Equal(contents(t, dest), marked(want)) {
		t.Errorf("want an equal copy and three warnings, got %q", warnings)
	}
	expectEntries(t, m.last)
}

func TestBackupByRootKeepsOwners(t *testing.T) {
	const user, group = 4711, 4712
	newMember(t)
	must(t, os.WriteFile("roots", nil, 0o600), os.Symlink("../roots", "data/link"))
	for path := range contents(t, "data") {
		if err := os.Lchown(filepath.Join("data", path), user, group); err != nil {
			t.Skipf("needs root: %v", err)
		}
	}
	must(t, os.WriteFile("data/codes.csv", nil, 0o600), os.Chmod("data/codes.csv", 0o644))
	if warnings := mustBackUp(t); !strings.Contains(warnings, "another user") {
		t.Errorf("the link caused the warnings %q", warnings)
	}
	for path := range contents(t, dest) {
		got := fmt.Sprint(ownerOf(stat(t, dest, path)))
		if path == storelayout.Refused {
			path = "."
		}
		if want := fmt.Sprint(ownerOf(stat(t, "data", path))); got != want {
			t.Errorf("%s belongs to %s, want %s", path, got, want)
		}
	}
	if stat(t, dest).Mode().Perm() != 0o700 || stat(t, dest, "codes.csv").Mode() != 0o644 {
		t.Error("the directory's owner, and nobody else, must be able to read root's file")
	}
}

func TestRecoveryByRootGivesTheFilesToTheOwnerOfTheTarget(t *testing.T) {
	newMember(t)
	mustBackUp(t)
	must(t, os.MkdirAll("target/lost+found", 0o700))
	if err := os.Chown("target", 4711, 4712); err != nil {
		t.Skipf("needs root: %v", err)
	}
	must(t, Run([]string{dest, "target"}, io.Discard, io.Discard))
	for path := range contents(t, "target") {
		owner := fmt.Sprint(ownerOf(stat(t, "target", path)))
		if given := owner == "4711 4712"; given == (path == "lost+found") {
			t.Errorf("%s belongs to %s", path, owner)
		}
	}
}

func TestBackupSaysWhatToDo(t *testing.T) {
	newMember(t)
	var out strings.Builder
	err := Backup(t.Context(), []string{"data", "missing/new"}, &out, &out)
	if !errors.Is(err, fs.ErrNotExist) || !strings.Contains(err.Error(), "create the parent") {
		t.Errorf("without a parent: %v", err)
	}
	must(t, Backup(t.Context(), []string{"data", dest}, &out, &out))
	if !strings.Contains(out.String(), "Never start a node with the backup") {
		t.Errorf("no warning in %q", &out)
	}
}

func TestBackupOfARunningNodeWithATokenFile(t *testing.T) {
	t.Chdir(t.TempDir())
	tokens, err := store.OpenTokenFile("data", 5000)
	must(t, err)
	defer func() { must(t, tokens.Close()) }()
	var out strings.Builder
	must(t, tokens.Longest(time.Minute), Backup(t.Context(), []string{"data", "copy"}, &out, &out))
	token, lease := tokens.Kept()
	if !strings.HasPrefix(out.String(), fmt.Sprintf(tokensReport, token, lease)) || !maps.Equal(contents(t, "copy"), marked(contents(t, "data"))) {
		t.Errorf("want an equal copy and token %d, got %q", token, &out)
	}

	must(t, os.Mkdir("backups", 0o700))
	err = backUpHeld(t.Context(), t, func(path string) syscall.Errno {
		if filepath.Base(path) == "single.json" {
			must(t, os.Truncate(path, 5))
		}
		return 0
	})
	expectNothingLeft(t, err, errUnverified)
}

func TestBackupOfAGateThatHasMovedToACluster(t *testing.T) {
	newMember(t)
	must(t, os.MkdirAll("gate/server", 0o700), os.CopyFS("gate/server/raft", os.DirFS("data")))
	must(t, os.WriteFile("gate/gate-state.json", []byte(`{"flags": {"semaphore": "door"}}`), 0o600))
	var out strings.Builder
	must(t, Backup(t.Context(), []string{"gate", dest}, &out, io.Discard))
	if !strings.HasPrefix(out.String(), clusterReport) {
		t.Errorf("the former server's queue passes for the gate's: %q", &out)
	}
}

func TestBackupOfADirectoryWithoutALog(t *testing.T) {
	for _, c := range []struct {
		file, content, want string
		succeeds            bool
	}{
		{"notes.txt", "", "it has no identity.json", false},
		{"single.json", `{"version": 1}`, "cannot tell which tokens", false},
		{"single.json", `{"version": 2, "starts": 1}`, store.ErrNoState.Error(), false}, // its log is lost
		{"identity.json", `{"version": 1}`, "never joined", false},
		{"identity.json", `{"version": 1, "formed": true}`, `"acked" is missing`, false},
		{"gate-state.json", `{"flags": {"semaphore": "door", "own_server": true}}`, "server is missing", false},
		{"gate-state.json", `{"flags": {"semaphore": "door"}}`, "back up one of the members", true},
	} {
		dir, parent := t.TempDir(), t.TempDir()
		must(t, os.WriteFile(filepath.Join(dir, c.file), []byte(c.content), 0o600))
		var out strings.Builder
		err := Backup(t.Context(), []string{dir, parent + "/new"}, &out, &out)
		_, copied := contents(t, parent)["new/"+c.file]
		if got := fmt.Sprint(&out, err); !strings.Contains(got, c.want) || copied != c.succeeds || copied != (err == nil) {
			t.Errorf("%s: got %q and copied is %v, want %q", c.content, got, copied, c.want)
		}
	}
}
