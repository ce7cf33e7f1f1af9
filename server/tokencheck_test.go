package server

import (
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/store"
)

func TestALostTokenFileIsWrittenAgainBeforeAStop(t *testing.T) {
	dir := t.TempDir()
	file, err := store.OpenTokenFile(dir, 1)
	if err != nil {
		t.Fatal(err)
	}
	want, _ := file.Kept()
	k, _ := newKeeping(t, file, 1, func(err error) { t.Error(err) })
	if err := os.Remove(filepath.Join(dir, "single.json")); err != nil {
		t.Fatal(err)
	}
	go k.write() // ends with stop
	k.stop()
	<-k.ended
	got, _, err := store.ReadTokenFile(dir)
	if found := k.check.found.Load(); err != nil || got != want || found != 1 {
		t.Errorf("tokens up to %d are reserved, want %d; damage found %d times: %v", got, want, found, err)
	}
}

func removeFiles(t *testing.T, dir string, names ...string) {
	t.Helper()
	for _, name := range names {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
}

func openTokenFile(t *testing.T, dir string) *store.TokenFile {
	t.Helper()
	file, err := store.OpenTokenFile(dir, 1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = file.Close() })
	return file
}

// startPastTheClaim starts a second node as a release before 1.19.0 does, which ignores the first
// node's claim on dir. It starts on a copy, and moves the resulting files into dir.
func startPastTheClaim(t *testing.T, dir string) {
	t.Helper()
	other := t.TempDir()
	if err := os.CopyFS(other, os.DirFS(dir)); err != nil {
		t.Fatal(err)
	}
	openTokenFile(t, other)
	for _, name := range []string{"lock", "single.json"} {
		if err := os.Rename(filepath.Join(other, name), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
}

// raiseStarts makes single.json look like that of a later start, as one flipped bit can.
func raiseStarts(t *testing.T, dir string) {
	t.Helper()
	path := filepath.Join(dir, "single.json")
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	raised := strings.Replace(string(content), `"starts":1`, `"starts":3`, 1)
	if err := os.WriteFile(path, []byte(raised), 0o600); err != nil {
		t.Fatal(err)
	}
}

// failureAfter runs a node with PERSIST=tokens through two checks that follow change, and returns
// its failure, if there is one.
func failureAfter(t *testing.T, change func(t *testing.T, dir string)) (failure error) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		n := startTokenNode(t, dir)
		defer n.stop()
		change(t, dir)
		select {
		case failure = <-n.failing:
		case <-time.After(2*graceReview + time.Second):
		}
	})
	return failure
}

func TestANodeFailsOnceAnotherHasStartedInItsDirectory(t *testing.T) {
	for name, change := range map[string]func(t *testing.T, dir string){
		"a later start": func(t *testing.T, dir string) {
			removeFiles(t, dir, "lock")
			startPastTheClaim(t, dir)
		},
		"another sequence": func(t *testing.T, dir string) {
			removeFiles(t, dir, "lock", "single.json")
			startPastTheClaim(t, dir)
		},
		"a new directory": func(t *testing.T, dir string) {
			removeFiles(t, dir, "lock", "single.json", ".")
			if err := os.Mkdir(dir, 0o700); err != nil {
				t.Fatal(err)
			}
			startPastTheClaim(t, dir)
		},
	} {
		if err := failureAfter(t, change); !errors.Is(err, store.ErrSuperseded) {
			t.Errorf("%s: the node fails with %v", name, err)
		}
	}
}

func TestANodeSurvivesDamageThatShowsNoOtherStart(t *testing.T) {
	for name, change := range map[string]func(t *testing.T, dir string){
		"a flipped bit beside its own lock": raiseStarts,
		"a deleted directory": func(t *testing.T, dir string) {
			removeFiles(t, dir, "lock", "single.json", ".")
		},
		"a probe of a new lock": func(t *testing.T, dir string) {
			removeFiles(t, dir, "lock")
			probe, err := os.Create(filepath.Join(dir, "lock"))
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = probe.Close() })
			if err := syscall.Flock(int(probe.Fd()), syscall.LOCK_EX); err != nil {
				t.Fatal(err)
			}
		},
	} {
		if err := failureAfter(t, change); err != nil {
			t.Errorf("%s: the node fails with %v", name, err)
		}
	}
}

func TestAPendingRepairThatBecomesImpossibleIsLoggedOnce(t *testing.T) {
	dir := t.TempDir()
	var log strings.Builder
	check := tokenCheck{file: openTokenFile(t, dir), log: slog.New(slog.NewTextHandler(&log, nil))}
	runTwice := func() {
		if err := errors.Join(check.run(), check.run()); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(filepath.Join(dir, "single.json.new-repair"), 0o700); err != nil {
		t.Fatal(err)
	}
	removeFiles(t, dir, "single.json")
	runTwice()
	removeFiles(t, dir, "single.json.new-repair", "lock", ".")
	runTwice()
	for _, message := range []string{"until it is repaired", "cannot be repaired"} {
		if count := strings.Count(log.String(), message); count != 1 {
			t.Errorf("%q is logged %d times:\n%s", message, count, &log)
		}
	}
	if found := check.found.Load(); found != 1 {
		t.Errorf("damage was found %d times", found)
	}
}
