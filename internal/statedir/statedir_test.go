package statedir_test

import (
	"errors"
	"os"
	"os/user"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/internal/statedir"
)

func TestPathIsUnderTheHomeAndCreatesNothing(t *testing.T) {
	home := t.TempDir()
	t.Setenv("XDG_STATE_HOME", t.TempDir())
	got, err := statedir.Path(home, "node-5225")
	if want := home + "/.local/state/ticketing/node-5225"; got != want || err != nil {
		t.Errorf("got %q, %v; want %q", got, err, want)
	}
	entries, err := os.ReadDir(home)
	if len(entries) != 0 || err != nil {
		t.Errorf("the home holds %v, %v", entries, err)
	}
}

func TestWithoutHOMETheAccountsHomeCounts(t *testing.T) {
	account, err := user.Current()
	if err != nil {
		t.Skipf("needs an account: %v", err)
	}
	want, wantErr := statedir.Path(account.HomeDir, "node-1")
	for _, home := range []string{"", "relative"} {
		got, err := statedir.Path(home, "node-1")
		if got != want || (err == nil) != (wantErr == nil) {
			t.Errorf("HOME=%s: got %q, %v; want %q, %v", home, got, err, want, wantErr)
		}
	}
}

func TestAHomeThatIsAFileIsRefused(t *testing.T) {
	home := filepath.Join(t.TempDir(), "file")
	err := os.WriteFile(home, nil, 0o700)
	if err != nil {
		t.Fatal(err)
	}
	got, err := statedir.Path(home, "node-1")
	if got != "" || !errors.Is(err, syscall.ENOTDIR) || !strings.HasPrefix(err.Error(), "cannot use "+home) {
		t.Errorf("got %q, %v", got, err)
	}
}

func TestAnUnwritableHomeIsRefusedUnlessItHoldsTheDirectory(t *testing.T) {
	if os.Getuid() == 0 {
		t.Skip("root may write anywhere")
	}
	home := t.TempDir()
	parent := home + "/.local/state/ticketing"
	err := errors.Join(os.MkdirAll(parent+"/node-1", 0o700), os.Chmod(parent, 0o500))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.Chmod(parent, 0o700) })
	got, err := statedir.Path(home, "node-1")
	if got != parent+"/node-1" || err != nil {
		t.Errorf("an existing directory: got %q, %v", got, err)
	}
	got, err = statedir.Path(home, "node-2")
	if got != "" || !errors.Is(err, os.ErrPermission) {
		t.Errorf("a new directory: got %q, %v", got, err)
	}
}

func TestRootLeavesAnotherUsersHomeAlone(t *testing.T) {
	if os.Geteuid() != 0 {
		t.Skip("needs root")
	}
	const user = 4711
	home := t.TempDir()
	parent := home + "/.local/state/ticketing"
	if err := os.Chown(home, user, user); err != nil {
		t.Fatal(err)
	}
	_, err := statedir.Path(home, "gate-1")
	if err == nil || errors.Is(err, statedir.ErrForeignState) || !strings.Contains(err.Error(), home+" belongs to user 4711") {
		t.Errorf("a new home: %v", err)
	}
	err = errors.Join(os.MkdirAll(parent+"/users", 0o700), os.Mkdir(parent+"/roots", 0o700),
		os.Chown(parent, user, user), os.Chown(parent+"/users", user, user))
	if err != nil {
		t.Fatal(err)
	}
	if _, err := statedir.Path(home, "users"); !errors.Is(err, statedir.ErrForeignState) {
		t.Errorf("the user's directory: %v", err)
	}
	if _, err := statedir.Path(home, "roots"); err != nil {
		t.Errorf("root's own earlier directory: %v", err)
	}
}
