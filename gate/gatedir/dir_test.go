package gatedir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func write(t *testing.T, paths ...string) {
	t.Helper()
	for _, path := range paths {
		if err := createOnce(path, []byte(path)); err != nil {
			t.Fatal(err)
		}
	}
}

func TestOpenFindsEarlierState(t *testing.T) {
	for _, c := range []struct {
		name, given          string
		files                []string
		path, server, secret string
	}{
		{"new", "~/gate", nil, "home/gate", "home/gate/server", ""},
		{"tilde", "~/gate", []string{"~/gate/gate-secret", "home/gate/server/raft"}, "home/gate", "home/gate/server", "~/gate/gate-secret"},
		{"tilde, and a newer secret", "~/gate", []string{"~/gate/gate-secret", "home/gate/gate-secret"}, "home/gate", "home/gate/server", "home/gate/gate-secret"},
		{"literal tilde", "~/gate", []string{"~/gate/gate-secret", "~/gate/server/raft"}, "~/gate", "~/gate/server", "~/gate/gate-secret"},
		{"comment", "sale #2", []string{"sale #2/gate-state.json", "sale/raft"}, "sale #2", "sale", ""},
		{"another gate's comment", "sale #2", []string{"sale #1/gate-state.json", "sale/raft"}, "sale #2", "sale #2/server", ""},
		{"comment, and a newer server", "sale #2", []string{"sale #2/gate-state.json", "sale #2/server/raft", "sale/raft"}, "sale #2", "sale #2/server", ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			root := t.TempDir()
			t.Chdir(root)
			t.Setenv("HOME", filepath.Join(root, "home"))
			write(t, c.files...)
			d, err := Open(c.given)
			if err != nil || d.Path != filepath.Join(root, c.path) || d.Server != filepath.Join(root, c.server) {
				t.Fatalf("got %+v, %v", d, err)
			}
			if secret, _ := os.ReadFile(d.file(SecretFile)); string(secret) != c.secret {
				t.Errorf("the secret is that of %q", secret)
			}
		})
	}
}

// A shell expands --data-dir ~/gate, but not --data-dir=~/gate. With both, a 1.3.0 gate had one queue and two secrets.
func TestOpenTakesTheSecretOfTheLatestStart(t *testing.T) {
	for latest, earlier := range map[string]string{"~/gate": "home/gate", "home/gate": "~/gate"} {
		root := t.TempDir()
		t.Chdir(root)
		t.Setenv("HOME", filepath.Join(root, "home"))
		write(t, "home/gate/server/raft", "home/gate/gate-secret", "home/gate/gate-state.json", "~/gate/gate-secret", "~/gate/gate-state.json")
		if err := os.Chtimes(filepath.Join(earlier, StateFile), time.Time{}, time.Now().Add(-time.Hour)); err != nil {
			t.Fatal(err)
		}
		for range 2 {
			if _, err := Open("~/gate"); err != nil {
				t.Fatal(err)
			}
		}
		for _, name := range []string{SecretFile, StateFile} {
			if content, _ := os.ReadFile(filepath.Join("home/gate", name)); string(content) != filepath.Join(latest, name) {
				t.Errorf("after a start in %s, %s is that of %q", latest, name, content)
			}
		}
		replaced, _ := os.ReadFile("home/gate/gate-secret.replaced")
		if latest == "~/gate" && string(replaced) != "home/gate/gate-secret" {
			t.Errorf("the replaced secret is %q", replaced)
		}
	}
}

func TestAccessOfAKilledGateIsNotUsed(t *testing.T) {
	d := Dir{Path: t.TempDir()}
	want := Access{Admin: "127.0.0.1:1", Token: "token"}
	withdraw, err := d.Publish(want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := ReadAccess(d.Path); got != want {
		t.Errorf("got %+v, %v", got, err)
	}
	if info, err := os.Stat(d.file(AccessFile)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file is %v, %v", info, err)
	}
	content, _ := os.ReadFile(d.file(AccessFile))
	withdraw()
	if _, err := ReadAccess(d.Path); !errors.Is(err, ErrNotRunning) {
		t.Errorf("after a stop: %v", err)
	}
	os.WriteFile(d.file(AccessFile), content, 0o600)
	if _, err := ReadAccess(d.Path); !errors.Is(err, ErrNotRunning) {
		t.Errorf("after a kill: %v", err)
	}
}
