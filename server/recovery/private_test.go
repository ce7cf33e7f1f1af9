package recovery

import (
	"fmt"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/gate/gatedir"
)

func TestBackupOfASharedUserBelongsToRoot(t *testing.T) {
	if os.Geteuid() != 0 { // each of these users may chown to itself
		t.Skip("only root can give files to three other users, and own their backups")
	}
	const nobody, dynamic, container = 65534, 61184, 65532
	for _, user := range []int{nobody, dynamic, container} {
		t.Run(fmt.Sprint(user), func(t *testing.T) {
			newGate(t)
			must(t, os.WriteFile("gate/"+gatedir.AccessFile, []byte("{}"), 0o600))
			for path := range contents(t, ".") {
				if err := os.Chown(path, user, user); err != nil {
					t.Skipf("needs root: %v", err)
				}
			}
			must(t, backUp(t.Context(), "gate", "first"), backUp(t.Context(), "first", "second"), backUp(t.Context(), "node", "of-node"))
			must(t, backUp(t.Context(), "gate", "earlier"))
			for _, backup := range []string{"first", "second", "of-node"} {
				info := stat(t, backup)
				_, hasToken := contents(t, backup)[gatedir.AccessFile]
				if owner, _ := ownerOf(info); owner != 0 || info.Mode().Perm() != 0o700 || hasToken {
					t.Errorf("%s has owner %d and mode %v; the live token is copied: %v", backup, owner, info.Mode(), hasToken)
				}
			}

			must(t, os.Chown("earlier", user, user)) // as 1.7.0 left it
			for _, backup := range []string{"first", "second", "of-node", "earlier"} {
				mustRecover(t, backup+" from-"+backup)
				for path := range contents(t, "from-"+backup) {
					if owner, group := ownerOf(stat(t, "from-"+backup, path)); owner != user || group != user {
						t.Errorf("from %s, %s belongs to %d:%d", backup, path, owner, group)
					}
				}
			}
		})
	}
}

func TestBackupSaysWhenItCannotNameTheMissingFiles(t *testing.T) {
	gate := newGate(t)
	state, err := gate.ReadState()
	must(t, err, os.WriteFile("gate/broken.csv", []byte("a secret"), 0o600))
	for want, files := range map[string]*gatedir.Files{
		"has not recorded its files":          nil,
		`"gate/broken.csv" is unreadable`:     {Calendar: "broken.csv"},
		`"gate/deleted.csv", which is not in`: {Others: []string{"codes.csv", "deleted.csv"}},
	} {
		state.Files = files
		var errs strings.Builder
		must(t, gate.WriteState(state), os.RemoveAll(dest), Backup(t.Context(), []string{"gate", dest}, io.Discard, &errs))
		if got := errs.String(); !strings.Contains(got, want) || strings.Count(got, "warning") != 1 {
			t.Errorf("got %q, want only %q", got, want)
		}
	}
}
