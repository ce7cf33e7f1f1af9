package testdb

import (
	"os"
	"path/filepath"
	"testing"
)

// A real server binds its port seconds after it was chosen. These never do, and both launchers draw
// the same random number.
func TestStartingDatabasesGetDifferentPorts(t *testing.T) {
	dir := t.TempDir()
	for name, text := range map[string]string{
		"mariadbd": "#!/bin/sh\necho ready for connections\nexec tail -f /dev/null\n",
		"bashrc":   "unset RANDOM\nRANDOM=999\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	t.Setenv("BASH_ENV", filepath.Join(dir, "bashrc"))

	first := Start(t, "mariadb")
	second := Start(t, "mariadb")
	if first.Port() == second.Port() {
		t.Errorf("both servers got port %s", first.Port())
	}
}
