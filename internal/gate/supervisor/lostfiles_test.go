package supervisor

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/gate/gatedir"
)

func TestAGateWarnsBeforeItReplacesTheSecretOfAQueue(t *testing.T) {
	t.Parallel()
	const loss = "waiting buyers lose their places"
	cfg, warnings := testConfig(t, t.TempDir())
	start(t, cfg).Stop()
	must(t, os.Remove(filepath.Join(cfg.DataDir, gatedir.SecretFile)))
	must(t, os.Remove(filepath.Join(cfg.DataDir, gatedir.StateFile)))
	given := cfg
	given.CookieSecrets = "a secret that the operator supplies"
	_, err := Check(t.Context(), given)
	must(t, err)
	if strings.Contains(warnings.String(), loss) {
		t.Fatalf("a first start, or one with a given secret, warns:\n%s", warnings)
	}

	_, err = Check(t.Context(), cfg)
	must(t, err)
	wantWarning(t, warnings, loss)
	warnings.Reset()
	start(t, cfg)
	wantWarning(t, warnings, loss)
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
	if dir.HasNotedLostQueue() || dir.LostSecretWarning() != "" {
		t.Error("the directory counts as used")
	}
}
