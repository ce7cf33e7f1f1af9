package store

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

// firstStarts begin with token 1 or a new identity, in each mode.
func firstStarts(t *testing.T) map[string]func(dir string) error {
	return map[string]func(dir string) error{
		"PERSIST=tokens": func(dir string) error {
			file, err := OpenTokenFile(dir, 1)
			if err != nil {
				return err
			}
			return file.Close()
		},
		"PERSIST=all": func(dir string) error { return closed(OpenStandalone(dir, smallDisk(t), firstEntry)) },
		"member": func(dir string) error {
			d, st, err := startFrom(dir, smallDisk(t))
			if err == nil && st == nil {
				st, err = d.Create(smallDisk(t))
			}
			if err != nil {
				return err
			}
			d.ID.Formed = true
			return errors.Join(d.Save(), closed(d, st, nil))
		},
	}
}

func TestAKilledFirstStartLeavesNoTraceOfState(t *testing.T) {
	for mode, start := range firstStarts(t) {
		dir := filepath.Join(t.TempDir(), "new")
		var images []string
		must(t, ondisk.Intercept(t, func() error { return start(dir) }, func(string) syscall.Errno {
			image := t.TempDir()
			must(t, os.CopyFS(image, os.DirFS(dir)))
			images = append(images, image)
			return 0
		}))
		for step, image := range images {
			if err := start(image); err != nil {
				t.Errorf("%s, killed at sync %d of %d: %v", mode, step+1, len(images), err)
			}
		}
	}
}

func TestANewDirectoryNeedNotBeEmpty(t *testing.T) {
	for mode, start := range firstStarts(t) {
		for _, entry := range []string{lostAndFoundName, filepath.Join(standaloneName, lostAndFoundName), "audit"} {
			dir := t.TempDir()
			must(t, os.MkdirAll(filepath.Join(dir, entry), 0o700), os.WriteFile(filepath.Join(dir, lockName), nil, 0o600))
			if err := start(dir); err != nil {
				t.Errorf("%s, beside %s: %v", mode, entry, err)
			}
		}
	}
}

// A directory of 1.18.0 has an empty lock file, which its next start marks.
func TestAnyOneEntryThatIsLeftRefusesEveryStart(t *testing.T) {
	for written, write := range firstStarts(t) {
		original := t.TempDir()
		must(t, write(original), os.Truncate(filepath.Join(original, lockName), 0), write(original))
		entries, err := os.ReadDir(original)
		must(t, err)
		for _, entry := range entries {
			// A token file is the whole state, and this member has seen no peer.
			if entry.Name() == peersName || (entry.Name() == singleName && written == "PERSIST=tokens") {
				continue
			}
			dir := t.TempDir()
			must(t, os.Rename(filepath.Join(original, entry.Name()), filepath.Join(dir, entry.Name())))
			for mode, start := range firstStarts(t) {
				if _, refused := errors.AsType[*DirError](start(dir)); !refused {
					t.Errorf("%s is not refused with only the %s of %s", mode, entry.Name(), written)
				}
			}
		}
	}
}
