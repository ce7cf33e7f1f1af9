package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// What a start would refuse is refused, what it would take is taken, and nothing is left behind either way.
func TestCheckDoesAsAStartWould(t *testing.T) {
	top := t.TempDir()
	fresh, file := filepath.Join(top, "a", "b"), filepath.Join(top, "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, client := range []string{"", "127.0.0.1:5225"} {
		if err := Check(fresh, client); err != nil {
			t.Errorf("client %q, a directory that a start would make: %v", client, err)
		}
		if err := Check(file, client); err == nil || !strings.Contains(err.Error(), "not a directory") {
			t.Errorf("client %q, a file: %v", client, err)
		}
	}
	if _, err := os.Stat(filepath.Dir(fresh)); err == nil {
		t.Error("the check has made a directory")
	}
	single, err := OpenTokenFile(fresh, 1)
	if err != nil {
		t.Fatal(err)
	}
	dropClaim(t, single.lock)
	if err := Check(fresh, ""); !errors.Is(err, ErrDirInUse) {
		t.Errorf("beside a running node: %v, want %v", err, ErrDirInUse)
	}
	if err := single.Close(); err != nil {
		t.Fatal(err)
	}
	if err := Check(fresh, ""); err != nil {
		t.Errorf("after that node: %v", err)
	}
	var bad *DirError
	if err := Check(fresh, "127.0.0.1:5225"); !errors.As(err, &bad) {
		t.Errorf("a member in the directory of a single node: %v, want a *DirError", err)
	}
	again, err := OpenTokenFile(fresh, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer again.Close()
	if again.now.Starts != 2 {
		t.Errorf("start %d, want 2: a check is no start", again.now.Starts)
	}
}

func TestCheckMissesWhatAMemberNeeds(t *testing.T) {
	for _, gone := range []string{walName, filepath.Join(walName, walMetaName), peersName} {
		dir := t.TempDir()
		memberDir(t, dir, 1)
		if err := Check(dir, self); err != nil {
			t.Fatalf("a member's own directory: %v", err)
		}
		if err := os.RemoveAll(filepath.Join(dir, gone)); err != nil {
			t.Fatal(err)
		}
		var bad *DirError
		if err := Check(dir, self); !errors.As(err, &bad) {
			t.Errorf("without %s: %v, want a *DirError", gone, err)
		}
	}
}
