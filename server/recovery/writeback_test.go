package recovery

import (
	"crypto/rand"
	"maps"
	"os"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/diskpace"
)

func TestOnlyTheDestinationOfABackupIsWrittenBack(t *testing.T) {
	newMember(t)
	large := make([]byte, 9<<20)
	_, err := rand.Read(large) // so that it does not compress
	must(t, err, os.WriteFile("data/wal/large", large, 0o600))
	node := serveBytes(t, tarOf(t, "data"))

	steps := map[bool]int{} // by whether the file is in the destination
	original := diskpace.StartWriteback
	diskpace.StartWriteback = func(path string) { steps[strings.HasPrefix(path, "backups/")]++ }
	t.Cleanup(func() { diskpace.StartWriteback = original })
	for _, args := range [][]string{{"data", dest}, {"--from", node, "backups/file"}} {
		clear(steps)
		must(t, backUp(t.Context(), args...))
		if want := map[bool]int{true: 2}; !maps.Equal(steps, want) {
			t.Errorf("backup %v: %d steps in the destination and %d elsewhere, want 2 and 0", args, steps[true], steps[false])
		}
	}
}
