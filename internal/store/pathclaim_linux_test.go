package store

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

func TestNoLostDirectoryAdmitsASecondProcess(t *testing.T) {
	// root/link leads to root/site, which has the data directory gate/server.
	changes := map[string]func(root string) error{
		"removed":             func(root string) error { return os.RemoveAll(root + "/site/gate/server") },
		"its parent removed":  func(root string) error { return os.RemoveAll(root + "/site/gate") },
		"every level removed": func(root string) error { return os.RemoveAll(root) },
		"the link removed":    func(root string) error { return os.Remove(root + "/link") },
		"replaced": func(root string) error {
			return errors.Join(os.Rename(root+"/site/gate", root+"/old"), os.MkdirAll(root+"/site/gate/server", 0o700))
		},
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			root := filepath.Join(t.TempDir(), "root")
			must(t, os.MkdirAll(root+"/site", 0o700), os.Symlink("site", root+"/link"))
			dir := root + "/link/gate/server"
			first, err := lockDir(dir)
			must(t, err, change(root))
			existed := exists(dir)

			attempts := firstStarts(t)
			attempts["a configuration check"] = checkUnlocked
			for name, attempt := range attempts {
				for _, path := range []string{dir, root + "/site/gate/server"} {
					if err := attempt(path); !errors.Is(err, ErrDirInUse) {
						t.Errorf("%s at %s returns %v", name, path, err)
					}
				}
			}
			if exists(dir) != existed {
				t.Error("a refused start has created the directory")
			}

			must(t, first.Close())
			second, err := lockDir(dir)
			must(t, err)
			must(t, second.Close())
		})
	}
}

// The first node may lose its directory after the second has looked for a claim.
func TestOnlyOneProcessGetsThePath(t *testing.T) {
	dir := openLeasedTokens(t).dir
	must(t, os.RemoveAll(dir), os.Mkdir(dir, 0o700))
	if _, err := claimDir(dir); !errors.Is(err, ErrDirInUse) {
		t.Errorf("a second claim returns %v", err)
	}
}

func TestNeighborsDoNotExcludeEachOther(t *testing.T) {
	root := t.TempDir()
	must(t, os.Symlink(".", root+"/here"))
	for _, name := range []string{"a/server", "a", "a/server/a", "b/server", "a-server", "server", "here/c"} {
		lock, err := lockDir(filepath.Join(root, name))
		must(t, err)
		t.Cleanup(func() { must(t, lock.Close()) })
	}
}

// Containers may share their root directory, and have different volumes at one path.
func TestVolumesAtOnePathDoNotExcludeEachOther(t *testing.T) {
	onSmallDisk(t, 1<<20, func(t *testing.T, dir string) {
		must(t, os.Mkdir(dir, 0o700))
		for _, volume := range []string{dir + "-1", dir + "-2"} {
			must(t, os.Mkdir(volume, 0o700), unix.Mount(volume, dir, "", unix.MS_BIND, ""))
			for _, path := range []string{dir, dir + "/server"} {
				lock, err := lockDir(path)
				must(t, err)
				t.Cleanup(func() { must(t, lock.Close()) })
			}
		}
	})
}

func TestThePathIsClaimedInAReadOnlyParent(t *testing.T) {
	parent := t.TempDir()
	dir := filepath.Join(parent, "data")
	must(t, os.Mkdir(dir, 0o700), os.Chmod(parent, 0o500))
	lock, err := lockDir(dir)
	must(t, os.Chmod(parent, 0o700), err)
	defer func() { must(t, lock.Close()) }()
	must(t, os.RemoveAll(dir))
	if _, err := lockDir(dir); !errors.Is(err, ErrDirInUse) {
		t.Errorf("a second start returns %v", err)
	}
}
