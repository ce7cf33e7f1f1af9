package recovery

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/store"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

func TestALogWithoutItsIdentityLeadsToTheManual(t *testing.T) {
	const segment = "wal/00000000000000000001-0000000000000000.wal"
	const single = `{"version": 2, "starts": 1}`
	for name, files := range map[string]map[string]string{
		"member":                {segment: ""},
		"garbled":               {segment: "", "identity.json": "{"},
		"standalone":            {"raft/" + segment: "", "single.json": single},
		"standalone, log alone": {"raft/" + segment: ""},
		"gate":                  {"server/raft/" + segment: "", "server/single.json": single, "gate-secret": "secret"},
		"gate, log alone":       {"server/raft/" + segment: ""},
	} {
		dir := t.TempDir()
		for file, content := range files {
			path := filepath.Join(dir, file)
			must(t, os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(content), 0o600))
		}
		_, refusal := recoverWith(dir)
		refusals := []error{refusal}
		if strings.HasPrefix(name, "standalone") {
			refusals = append(refusals, store.CheckStandalone(dir))
		}
		for _, err := range refusals {
			if err == nil || !strings.Contains(err.Error(), storelayout.IdentityManual) || strings.Contains(err.Error(), "no state") {
				t.Errorf("%s: %v", name, err)
			}
		}
	}
}

func TestALogWithoutItsMarkIsRecoveredWholeWithoutStrict(t *testing.T) {
	newMember(t)
	copied := t.TempDir()
	must(t, os.CopyFS(copied, os.DirFS("data")))
	whole := mustRecover(t, "--strict "+copied)
	must(t, os.Remove(filepath.Join(copied, "acked")))
	if _, err := recoverWith("--strict " + copied); err == nil {
		t.Error("--strict accepts the directory")
	}
	said := mustRecover(t, copied)
	if !strings.Contains(said, whole) || !strings.Contains(said, "acked: no such file") {
		t.Errorf("got:\n%s\nwant a warning, and:\n%s", said, whole)
	}
}
