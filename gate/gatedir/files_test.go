package gatedir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestRelative(t *testing.T) {
	top := t.TempDir()
	t.Chdir(top)
	if err := errors.Join(os.MkdirAll("private/sale/lists", 0o700), os.Symlink("private/sale", "sale")); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"sale", "private/sale", top + "/sale"} {
		for path, want := range map[string]string{
			"sale/rooms.csv":                  "rooms.csv",
			top + "/private/sale/lists/a.csv": "lists/a.csv",
			"sale-2/rooms.csv":                filepath.Join(top, "sale-2/rooms.csv"),
			"rooms.csv":                       filepath.Join(top, "rooms.csv"),
		} {
			if got := At(dir).Relative(path); got != want {
				t.Errorf("%s from %s: got %s, want %s", path, dir, got, want)
			}
		}
	}
}
