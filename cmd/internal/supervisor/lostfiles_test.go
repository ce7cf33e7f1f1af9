package supervisor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate/gatedir"
)

func TestAGateRefusesToReplaceTheSecretOfAQueue(t *testing.T) {
	t.Parallel()
	cfg, _ := testConfig(t, t.TempDir())
	start(t, cfg).Stop()
	file := filepath.Join(cfg.DataDir, gatedir.SecretFile)
	must(t, os.Remove(file))
	must(t, os.Remove(filepath.Join(cfg.DataDir, gatedir.StateFile)))
	given := cfg
	given.CookieSecrets = "a secret that the operator supplies"
	_, err := Check(t.Context(), given)
	must(t, err)

	_, checkErr := Check(t.Context(), cfg)
	_, startErr := New(t.Context(), cfg)
	for _, err := range []error{checkErr, startErr} {
		if err == nil || !strings.Contains(err.Error(), "Restore that file") {
			t.Fatalf("got %v; want a refusal with its cure", err)
		}
	}
	if _, err := os.Stat(file); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("the refused start has made a secret: %v", err)
	}

	must(t, os.WriteFile(file, []byte(strings.Repeat("5e", 32)+"\n"), 0o600))
	start(t, cfg)
}

func TestTheRemedyForAnEmptiedServerKeepsTheDoorShut(t *testing.T) {
	t.Parallel()
	g := newUsedGate(t)
	must(t, filepath.WalkDir(g.cfg.DataDir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		return os.Remove(path)
	}))
	// New is the part of a start that precedes the server's refusal, which takes seconds.
	s, err := New(t.Context(), g.cfg)
	must(t, err)
	s.Close()
	must(t, os.Rename(gatedir.At(g.cfg.DataDir).Server, filepath.Join(t.TempDir(), "old")))
	g.wantSafe(t, false)
}

func TestANewServerDirectoryIsNoLostQueue(t *testing.T) {
	dir := gatedir.At(t.TempDir())
	must(t, os.MkdirAll(filepath.Join(dir.Server, "raft", "lost+found"), 0o700))
	must(t, errors.Join(os.WriteFile(filepath.Join(dir.Server, "lock"), nil, 0o600), dir.NoteLostQueue()))
	if dir.HasNotedLostQueue() || dir.CheckLostSecret() != nil {
		t.Error("the directory counts as used")
	}
}
