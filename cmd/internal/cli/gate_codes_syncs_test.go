package cli

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

// issuingCodes writes members.csv in dir, and returns a step that issues its codes to the named file.
func issuingCodes(t *testing.T, dir, output string) func() error {
	members := filepath.Join(dir, "members.csv")
	if err := os.WriteFile(members, []byte("name\nAnn\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return func() error {
		code, _, errs := console{}.run("gate", "codes", members, "--output", filepath.Join(dir, output))
		if code != exitGood {
			return errors.New(errs)
		}
		return nil
	}
}

// The codes may be mailed as soon as the command has ended.
func TestGateCodesAreOnDiskWhenTheCommandEnds(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		create, replace := issuingCodes(t, disk.Root, "codes.csv"), issuingCodes(t, disk.Root, "members.csv")
		disk.Settle()
		disk.Step("a new list", create)
		disk.Step("a list that replaces its source", replace, ondisk.InOrder("create members.csv.before-*", "rename members.csv"))
	})
}

func TestGateCodesFailsAfterAFailedSync(t *testing.T) {
	for _, output := range []string{"codes.csv", "members.csv"} {
		ondisk.FailEachSync(t, func() func() error { return issuingCodes(t, t.TempDir(), output) })
	}
}
