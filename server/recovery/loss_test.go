package recovery

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/store"
)

// wantLossRefused expects a command line to name the cure, and not to create the directory "new".
func wantLossRefused(t *testing.T, line string) {
	t.Helper()
	_, err := recoverWith(line)
	if err == nil || errors.Is(err, ErrUsage) || !strings.Contains(err.Error(), "--accept-loss") {
		t.Errorf("%s: got %v", line, err)
	}
	if _, err := os.Stat("new"); err == nil {
		t.Fatalf("%s: the refusal has created the directory", line)
	}
}

// cutLog zeroes the second half of each segment's entries.
func cutLog(t *testing.T, dir string) {
	segments, err := filepath.Glob(filepath.Join(dir, "wal", "*.wal"))
	must(t, err)
	for _, path := range segments {
		content, err := os.ReadFile(path)
		must(t, err)
		must(t, os.Truncate(path, int64(len(strings.TrimRight(string(content), "\x00"))/2)), os.Truncate(path, int64(len(content))))
	}
}

func TestNoStateIsLostWithoutAcceptLoss(t *testing.T) {
	for name, harm := range map[string]func(t *testing.T, dir string){
		"a cut log":        cutLog,
		"no mark":          func(t *testing.T, dir string) { must(t, os.Remove(filepath.Join(dir, "acked"))) },
		"a removed member": func(t *testing.T, dir string) { must(t, (&store.Dir{Path: dir}).NoteRemoved()) },
	} {
		t.Run(name, func(t *testing.T) {
			newMember(t)
			t.Setenv("PEER_TOKEN", "a-peer-token-for-tests")
			must(t, os.CopyFS("copy", os.DirFS("data")))
			harm(t, "copy")
			for _, line := range []string{"copy new", "copy new" + terms, "copy --to 127.0.0.1:0 --wait 0", "--strict copy"} {
				wantLossRefused(t, line)
			}
			for _, line := range []string{"copy", "copy new --accept-loss"} {
				if said := mustRecover(t, line); !strings.Contains(said, "warning: ") {
					t.Errorf("%s: no warning in %s", line, said)
				}
			}
		})
	}
}

func TestAGateWithADamagedQueueNeedsAcceptLoss(t *testing.T) {
	newGate(t)
	must(t, os.CopyFS("copy", os.DirFS("gate")), os.Remove("copy/server/raft/acked"))
	wantLossRefused(t, "copy new")
	mustRecover(t, "copy new --accept-loss")
}
