package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func wantRemedy(t *testing.T, what string, err error, want string) {
	t.Helper()
	if _, ok := errors.AsType[*DirError](err); !ok || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("%s: got %v, want a DirError that ends with %q", what, err, want)
	}
}

func TestAnUnknownCauseKeepsTheDirectory(t *testing.T) {
	dir := t.TempDir()
	failedRead := func(errno syscall.Errno) error { return &fs.PathError{Op: "read", Path: "file", Err: errno} }
	for _, c := range []struct {
		cause error
		want  string
	}{
		{errors.New("an error of a library"), keepDirectory},
		{failedRead(syscall.EIO), keepDirectory},
		{failedRead(syscall.EROFS), keepDirectory},
		{failedRead(syscall.EMFILE), keepDirectory},
		{failedRead(syscall.ENOSPC), freeDisk},
		{failedRead(syscall.EDQUOT), freeDisk},
		{fmt.Errorf("%w: %w", errSpoilt, failedRead(syscall.EIO)), keepDirectory},
		{fmt.Errorf("%w: %w", errRecoveredDamaged, failedRead(syscall.ESTALE)), keepDirectory},
	} {
		wantRemedy(t, c.cause.Error(), &DirError{dir, c.cause}, c.want)
	}
}

// TestRemedyForEachFile makes each file that a start needs unreadable, and then overwrites it.
func TestRemedyForEachFile(t *testing.T) {
	setSegmentSize(t, 1<<20)
	for _, c := range []struct {
		create    func(dir string)
		start     func(dir string) error
		files     string
		forDamage string
	}{
		{
			create: func(dir string) { memberDir(t, dir, 3) },
			start: func(dir string) error {
				_, _, err := startFrom(dir, quietDisk(t))
				return err
			},
			files:     "identity.json peers.json acked wal/wal-meta.db wal/*.wal",
			forDamage: rejoin,
		},
		{
			create: func(dir string) { migrated(t, dir) },
			start: func(dir string) error {
				_, _, err := OpenStandalone(dir, smallDisk(t), firstEntry)
				return err
			},
			files:     "single.json raft/identity.json raft/acked raft/wal/wal-meta.db raft/wal/*.wal",
			forDamage: recoverQueue,
		},
		{
			create: func(dir string) {
				file, err := OpenTokenFile(dir, 1)
				must(t, err)
				must(t, file.Close())
			},
			start: func(dir string) error {
				_, err := OpenTokenFile(dir, 1)
				return err
			},
			files:     "single.json",
			forDamage: replaceTokenFile,
		},
	} {
		for pattern := range strings.FieldsSeq(c.files) {
			dir := t.TempDir()
			c.create(dir)
			paths, err := filepath.Glob(filepath.Join(dir, pattern))
			must(t, err)
			path := paths[0]

			// Even root cannot read a symbolic link to itself.
			must(t, os.Remove(path), os.Symlink(path, path))
			wantRemedy(t, "an unreadable "+pattern, c.start(dir), keepDirectory)

			must(t, os.Remove(path), os.WriteFile(path, []byte(strings.Repeat("x", 100)), 0o600))
			want := c.forDamage
			if pattern == "raft/identity.json" {
				want = recoverWithoutIdentity
			}
			wantRemedy(t, "an overwritten "+pattern, c.start(dir), want)
		}
	}
}

func TestAMembersFilesBelowAStandaloneNodeAreDamage(t *testing.T) {
	dir := t.TempDir()
	migrated(t, dir)
	must(t, edit(filepath.Join(dir, standaloneName, identityName), standaloneClient, self))
	wantRemedy(t, "another address", CheckStandalone(dir), recoverQueue)
}

func TestAMemberWithoutItsIdentityIsNoNewStandaloneNode(t *testing.T) {
	dir := t.TempDir()
	memberDir(t, dir, 3)
	must(t, os.Remove(filepath.Join(dir, identityName)))
	_, err := OpenTokenFile(dir, 1)
	wantRemedy(t, "a start without CLUSTER", err, setCluster)
}

func TestAStandaloneNodeNamesItsMissingLog(t *testing.T) {
	dir := t.TempDir()
	migrated(t, dir)
	head := filepath.Join(standaloneName, walName, walMetaName)
	must(t, os.Remove(filepath.Join(dir, head)))
	err := CheckStandalone(dir)
	wantRemedy(t, "a missing log", err, recoverQueue)
	if !errors.Is(err, os.ErrNotExist) || !strings.Contains(err.Error(), head) {
		t.Errorf("got %v, want os.ErrNotExist for %s", err, head)
	}
}
