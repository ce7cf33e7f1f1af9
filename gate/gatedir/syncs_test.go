package gatedir

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

func ensuring(d Dir, name string) func() error {
	return func() error {
		_, err := d.EnsureSecret(name)
		return err
	}
}

// Without its secret, a gate would reject the ticket of everybody who waits.
func TestTheDirectoryIsOnDiskAfterEachStep(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		d := At(filepath.Join(disk.Root, "new", "gate"))
		disk.Step("a secret in a new directory", ensuring(d, SecretFile))
		disk.Step("a further secret", ensuring(d, AdminTokenFile))
		disk.Step("the server's directory", d.PrepareServer)
		disk.Step("the server's directory in a new one", At(filepath.Join(disk.Root, "other")).PrepareServer)
		for range 2 {
			disk.Step("the state", func() error { return d.WriteState(State{DashboardPort: 1}) })
		}
		disk.Step("publishing and withdrawing the access", func() error {
			withdraw, err := d.Publish(Access{Admin: "127.0.0.1:1"})
			if err == nil {
				withdraw()
			}
			return err
		}, ondisk.Unsynced("remove new/gate/"+AccessFile, "without its lock, the file counts for nothing"))

		if err := os.WriteFile(d.file(CheckSecretFile), nil, 0o600); err != nil {
			t.Fatal(err)
		}
		disk.Settle()
		disk.Step("the end of a secret's check", d.FinishSecretCheck)
	})
}

func TestAdoptedFilesAreOnDiskInTheirOrder(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		d, earlier := At(filepath.Join(disk.Root, "gate")), At(filepath.Join(disk.Root, "~", "gate"))
		err := errors.Join(ensuring(d, SecretFile)(), d.WriteState(State{}), os.Chtimes(d.file(StateFile), time.Time{}, time.Unix(1, 0)),
			ensuring(earlier, SecretFile)(), earlier.WriteState(State{DashboardPort: 1}))
		if err != nil {
			t.Fatal(err)
		}
		disk.Step("the adoption", func() error { return d.adoptFiles(earlier.Path) },
			ondisk.InOrder("rename gate/"+SecretFile+replacedSuffix, "link gate/"+SecretFile, "link gate/"+StateFile))
	})
}

func TestNoStepSucceedsAfterAFailedSync(t *testing.T) {
	ondisk.FailEachSync(t, func() func() error {
		d := At(filepath.Join(t.TempDir(), "gate"))
		return func() error {
			return errors.Join(ensuring(d, SecretFile)(), d.PrepareServer(), d.WriteState(State{}),
				os.WriteFile(d.file(CheckSecretFile), nil, 0o600), d.FinishSecretCheck())
		}
	})
}
