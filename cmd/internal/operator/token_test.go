package operator

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestAdminTokenFile(t *testing.T) {
	env, addr := startDaemon(t)
	delete(env, "TICKETING_ADMIN_TOKEN")
	hold(t, addr)
	file := filepath.Join(t.TempDir(), "admin-token")
	env["ADMIN_TOKEN_FILE"], env["ADMIN_BIND"] = `"`+file+`"`, "tcp://"+env["ADMIN_BIND"]+"\r"
	release := strings.Fields("release seat-4711 --force --yes --token 1 --why test")
	if code, _, errs := env.ask("", "status"); code != exitGood {
		t.Errorf("status needs no token, but failed without the file: %s", errs)
	}
	if code, _, errs := env.ask("", release...); code != exitUsage || !strings.Contains(errs, file) {
		t.Errorf("release without the file: exit code %d, %s", code, errs)
	}
	if err := os.WriteFile(file, []byte("\ufeff# admin\r\nthe-admin-token-of-it\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, errs := env.ask("", release...); code != exitGood {
		t.Errorf("release: exit code %d, %s", code, errs)
	}
}
