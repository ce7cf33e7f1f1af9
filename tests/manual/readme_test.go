package manual_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/markdown"
)

const readmeProgram = `package readme

import (
	"context"
	"database/sql"

	"github.com/ticketing-go/ticketing/client/fence"
	"github.com/ticketing-go/ticketing/client/reservation"
)

func sell(ctx context.Context, cart *reservation.Reservation, db *sql.DB, buyer string) error {
%s}
`

func TestGoOfTheReadmeCompiles(t *testing.T) {
	page, err := markdown.Read("../README.md")
	if err != nil {
		t.Fatal(err)
	}
	i := slices.IndexFunc(page.Blocks, func(b markdown.Block) bool { return b.Language == "go" })
	if i < 0 {
		t.Fatal("the README has no Go")
	}
	source := filepath.Join(t.TempDir(), "readme.go")
	if err := os.WriteFile(source, fmt.Appendf(nil, readmeProgram, page.Blocks[i].Code), 0o600); err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), "go", "build", source).CombinedOutput(); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
