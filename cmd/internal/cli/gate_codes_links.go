package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// maxLinks is how many links one path may pass through, as in Linux.
const maxLinks = 40

// checkLinks rejects a path by which a user would have root give it the content of another user's
// file. opened describes the open file, because any part of path may have been replaced since.
func checkLinks(path string, opened fs.FileInfo) error {
	if os.Geteuid() != 0 {
		return nil
	}
	file, _ := opened.Sys().(*syscall.Stat_t)
	end, err := followLinksOf(file.Uid, path)
	if err != nil {
		return &fs.PathError{Op: "resolve", Path: path, Err: err}
	}
	if end.Dev != file.Dev || end.Ino != file.Ino {
		return usage("%s leads through one user's link to another's file; if that is your list, give its own path", path)
	}
	return nil
}

// followLinksOf describes the entry at which path ends, or else the first link that belongs to
// neither root nor user. It holds each directory open, so that none can become a link meanwhile.
func followLinksOf(user uint32, path string) (entry unix.Stat_t, err error) {
	dir := unix.AT_FDCWD
	names := splitPath(path)
	for links := 0; len(names) > 0; {
		name := names[0]
		names = names[1:]
		if err := unix.Fstatat(dir, name, &entry, unix.AT_SYMLINK_NOFOLLOW); err != nil {
			return entry, err
		}
		switch kind := entry.Mode & unix.S_IFMT; {
		case kind == unix.S_IFDIR:
			dir, err = unix.Openat(dir, name, unix.O_RDONLY|unix.O_DIRECTORY|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
			if err != nil {
				return entry, err
			}
			defer func(fd int) { _ = unix.Close(fd) }(dir)
		case kind != unix.S_IFLNK, entry.Uid != 0 && entry.Uid != user:
			return entry, nil
		case links == maxLinks:
			return entry, unix.ELOOP
		default:
			links++
			target := make([]byte, unix.PathMax)
			size, err := unix.Readlinkat(dir, name, target)
			if err != nil {
				return entry, err
			}
			names = append(splitPath(string(target[:size])), names...)
		}
	}
	return entry, nil
}

// splitPath returns the names in path. The first is "/" if path is absolute.
func splitPath(path string) []string {
	names := strings.FieldsFunc(path, func(r rune) bool { return r == '/' })
	if filepath.IsAbs(path) {
		return append([]string{"/"}, names...)
	}
	return names
}
