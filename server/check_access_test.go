package server

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/ticketing-go/ticketing/internal/settings"
)

func TestRootsCheckNamesWhatTheNodeCannotRead(t *testing.T) {
	const user, group = 4711, 4712
	cfg := settings.Settings{DataDir: t.TempDir(), AdminTokenFile: filepath.Join(t.TempDir(), "admin-token")}
	if err := errors.Join(os.WriteFile(cfg.AdminTokenFile, nil, 0o600), os.Chown(cfg.DataDir, user, group)); err != nil {
		t.Skipf("needs root: %v", err)
	}
	for _, c := range []struct {
		user, group int
		mode        fs.FileMode
		notes       int
	}{{0, 0, 0o600, 1}, {0, 0, 0o640, 1}, {0, group, 0o600, 1}, {0, group, 0o640, 0}, {user, 0, 0o400, 0}, {0, 0, 0o644, 0}} {
		if err := errors.Join(os.Chown(cfg.AdminTokenFile, c.user, c.group), os.Chmod(cfg.AdminTokenFile, c.mode)); err != nil {
			t.Fatal(err)
		}
		if notes, err := Check(&cfg); len(notes) != c.notes || err != nil {
			t.Errorf("%d:%d with mode %o: got %q, %v", c.user, c.group, c.mode, notes, err)
		}
	}
}
