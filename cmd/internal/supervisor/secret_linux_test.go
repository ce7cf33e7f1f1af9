package supervisor

import (
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/gate/gatedir"
)

func TestUnreadableRecoveryAdvisesChown(t *testing.T) {
	for _, dirMode := range []os.FileMode{0, 0o777} {
		dir := t.TempDir()
		for _, name := range []string{gatedir.CheckSecretFile, gatedir.StateFile} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte("{}"), 0); err != nil {
				t.Fatal(err)
			}
		}
		for path, mode := range map[string]os.FileMode{filepath.Dir(dir): 0o755, dir: dirMode} {
			if err := os.Chmod(path, mode); err != nil {
				t.Fatal(err)
			}
		}
		t.Cleanup(func() { _ = os.Chmod(dir, 0o700) })
		cfg, warnings := testConfig(t, dir)

		var err error
		withoutPrivileges(func() { _, err = New(t.Context(), cfg) })
		if err == nil || !strings.Contains(err.Error(), "chown -R") || strings.Contains(warnings.String(), "secret") {
			t.Errorf("mode %v: got %v, and the warnings %q; want the advice to chown", dirMode, err, warnings)
		}
	}
}

// withoutPrivileges subjects f to the modes of files, also for root.
func withoutPrivileges(f func()) {
	const nobody = 65534
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = syscall.Setfsuid(nobody) // has no effect for other users
	defer func() { _ = syscall.Setfsuid(os.Getuid()) }()
	f()
}
