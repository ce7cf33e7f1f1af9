package store

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestADamagedCommitMarkIsNone(t *testing.T) {
	d := &Dir{Path: t.TempDir()}
	if got := d.CommitMark(); got != (CommitMark{}) {
		t.Errorf("without a file: %+v", got)
	}
	for _, want := range []CommitMark{{Index: 1 << 40, Term: 7}, {Index: 9, Term: 2, Lost: true}} {
		if err := d.SaveCommitMark(want); err != nil {
			t.Fatal(err)
		}
		if got := d.CommitMark(); got != want {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
	path := filepath.Join(d.Path, commitMarkName)
	whole, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	for i := range whole {
		flipped := slices.Clone(whole)
		flipped[i] ^= 1
		for _, damaged := range [][]byte{flipped, whole[:i]} {
			if err := os.WriteFile(path, damaged, 0o600); err != nil {
				t.Fatal(err)
			}
			if got := d.CommitMark(); got != (CommitMark{}) {
				t.Errorf("%x is read as %+v", damaged, got)
			}
		}
	}
}
