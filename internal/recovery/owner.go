package recovery

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
)

var errLinked = errors.New("it is a link to another file")

// inheritOwner gives the files that root has written in dir to the owner of dir, whose node could not open them otherwise.
// That user may replace dir or its files meanwhile, so each is checked and changed through one handle.
func inheritOwner(dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	info, err := root.Stat(".")
	if err != nil {
		return err
	}
	user, group := ownerOf(info)
	if os.Geteuid() != 0 || user == 0 {
		return nil
	}
	entries, err := fs.ReadDir(root.FS(), ".")
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !entry.Type().IsRegular() { // such as lost+found
			continue
		}
		if err := giveFile(root, entry.Name(), user, group); err != nil {
			return err
		}
	}
	return nil
}

func giveFile(root *os.Root, name string, user, group int) error {
	file, err := root.Open(name)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if stat, _ := info.Sys().(*syscall.Stat_t); stat.Nlink != 1 {
		return fmt.Errorf("%q: %w", name, errLinked)
	}
	return errors.Join(file.Chown(user, group), file.Sync())
}

func ownerOf(info fs.FileInfo) (user, group int) {
	stat, _ := info.Sys().(*syscall.Stat_t)
	return int(stat.Uid), int(stat.Gid)
}
