//go:build compat

package compat

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

// TestPresaleSurvivesUpgradeAndRollback runs a presale at a gate with its own server. It ends on the release,
// and the door must still be public after another upgrade.
func TestPresaleSurvivesUpgradeAndRollback(t *testing.T) {
	needsLatest(t)
	t.Parallel()
	in := &installation{t: t, home: t.TempDir(), programs: *released}
	in.codes = []string{
		"7K3M-9QXA-B2CD-W4TZ", "H8RN-2VEY-5PGS-Q6FJ", "T3WB-X7ZC-4DMK-9NAH", "C5XE-R8KD-3YVM-P2GW", "N9FA-6HTQ-Z4BS-J7RE",
	}
	list := filepath.Join(in.home, "codes.txt")
	must(t, os.WriteFile(list, []byte(strings.Join(in.codes, "\n")+"\n"), 0o600))
	dataDir := filepath.Join(in.home, "sale")
	in.openRoom("--data-dir", dataDir, "--codes", list)
	in.expectCodeAsked()

	for _, in.programs = range []string{*current, *released} {
		in.restartGate(instruction{})
		in.expectCodeAsked()
	}

	in.command("ticketing semaphore set door --public --data-dir", nil, dataDir)
	in.codes = nil
	in.gateFlags = in.gateFlags[:len(in.gateFlags)-2]
	for _, in.programs = range []string{*released, *current} {
		in.restartGate(instruction{})
	}
}

// expectCodeAsked checks that a visitor without a code gets no place.
func (in *installation) expectCodeAsked() {
	in.t.Helper()
	stranger := &gatetest.Browser{T: in.t, URL: in.room}
	stranger.Visit("/")
	awaitPlace(in.t, stranger, "code")
}
