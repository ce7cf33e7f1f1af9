package store

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestTokenFile(t *testing.T) {
	dir := t.TempDir()
	open := func(first uint64) *TokenFile {
		t.Helper()
		f, err := OpenTokenFile(dir, first)
		if err != nil {
			t.Fatal(err)
		}
		return f
	}
	f := open(100)
	if f.First() != 100 || f.Grace() != 0 || f.now.Starts != 1 {
		t.Errorf("a first start: %d, %v, %d", f.First(), f.Grace(), f.now.Starts)
	}
	if _, err := OpenTokenFile(dir, 1); !errors.Is(err, ErrDirInUse) {
		t.Errorf("a second process: %v", err)
	}
	last := f.First()
	for token := f.First(); token < 5*tokenBlock; token += 1000 {
		if err := f.Reserve(token); err != nil {
			t.Fatal(err)
		}
		last = token
	}
	for _, lease := range []time.Duration{time.Second, 250 * time.Second, 5 * time.Second} {
		if err := f.Longest(lease); err != nil {
			t.Fatal(err)
		}
	}
	f.lock.Close() // as SIGKILL does
	f = open(1)
	if f.First() <= last || f.Grace() < 250*time.Second || f.Grace() > 300*time.Second || f.now.Starts != 2 {
		t.Errorf("after a kill: first %d after %d, grace %v, starts %d", f.First(), last, f.Grace(), f.now.Starts)
	}
	next := f.First()
	f.Close()
	f = open(1)
	if f.First() <= next {
		t.Errorf("first %d after %d, though nothing says that it was not issued", f.First(), next)
	}
	f.Close()
	f = open(1 << 40)
	if f.First() != 1<<40 {
		t.Errorf("FIRST_TOKEN is higher: first %d", f.First())
	}
	if err := f.Reserve(1<<64 - 2); err != nil {
		t.Fatal(err)
	}
	f.Close()
	f = open(1)
	if f.First() != 1<<64-1 {
		t.Errorf("all issued: first %d", f.First())
	}
	f.Close()
	for _, bad := range []string{"", "{", `{"starts":1}`, `{"version":1}`} {
		os.WriteFile(filepath.Join(dir, singleName), []byte(bad), 0o600)
		if _, err := OpenTokenFile(dir, 1); err == nil || !strings.Contains(err.Error(), "FIRST_TOKEN") ||
			strings.Count(err.Error(), singleName) != 1 {
			t.Errorf("%q: %v", bad, err)
		}
	}
	os.Remove(filepath.Join(dir, singleName))
	os.WriteFile(filepath.Join(dir, identityName), []byte("{}"), 0o600)
	if _, err := OpenTokenFile(dir, 1); !errors.Is(err, errClusterDir) {
		t.Errorf("a member's directory: %v", err)
	}
}

func TestTheFirstNameStays(t *testing.T) {
	dir := t.TempDir()
	for _, host := range []string{"one", "two"} {
		f, err := OpenTokenFile(dir, 1)
		if err != nil {
			t.Fatal(err)
		}
		if name, err := f.Name(host); err != nil || name != "one" {
			t.Errorf("the tokens are those of %q, %v; want one", name, err)
		}
		f.Close()
	}
}

// A lease may be exactly what is kept as the longest, and the clock of who holds it slower than this one.
func TestTheGraceIsLate(t *testing.T) {
	dir := t.TempDir()
	f, err := OpenTokenFile(dir, 1)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Longest(200 * time.Second); err != nil {
		t.Fatal(err)
	}
	longest := f.now.Longest
	if longest != 200*time.Second {
		t.Errorf("a lease of 200 s is kept as %v: the next start would wait for nobody", longest)
	}
	f.Close()
	if f, err = OpenTokenFile(dir, 1); err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	if f.Grace() < longest+longest/1000 {
		t.Errorf("grace %v after a lease of %v", f.Grace(), longest)
	}
}

// Leases that grow second by second up to the longest of any wire seldom wait for the disk, and the grace is hardly longer than they.
func TestLeasesThatGrow(t *testing.T) {
	f, err := OpenTokenFile(t.TempDir(), 1)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	writes := 0
	for lease := 256 * time.Second; lease < 1<<16*time.Second; lease += time.Second {
		before := f.now.Longest
		if err := f.Longest(lease); err != nil {
			t.Fatal(err)
		}
		if f.now.Longest != before {
			writes++
		}
		if kept := f.now.Longest; kept < lease || kept > lease+lease/50 {
			t.Fatalf("a lease of %v is kept as %v", lease, kept)
		}
	}
	if writes > 500 {
		t.Errorf("%d writes", writes)
	}
}
