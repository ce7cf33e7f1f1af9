package recovery

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/diskpace"
	"github.com/ticketing-go/ticketing/internal/store"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// blockBytes is the unit of a copy. A block of zeros becomes a hole, because most of a log segment is only preallocated.
const blockBytes = 256 << 10

// copier copies a data directory while its node may be changing it.
type copier struct {
	target      string
	marks       map[string]mark
	errs        io.Writer
	ancestors   []fs.FileInfo // of the entry that is being copied, from the top
	keepsOwners bool
	service     owner  // of the top directory, as statOwner finds it
	heir        *owner // if not nil, replaces service
}

// newCopier returns a copier from dir to target, and the description of dir.
func newCopier(dir, target string, errs io.Writer) (*copier, fs.FileInfo, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return nil, nil, err
	}
	service, err := formerOwner(dir)
	return &copier{
		service:     service,
		target:      target,
		errs:        errs,
		keepsOwners: os.Geteuid() == 0,
	}, info, err
}

// copyTree copies dir into the empty directory target, marks the copy as a backup, and syncs it. The files in marks get the content
// given there.
func copyTree(ctx context.Context, dir, target string, marks map[string]mark, errs io.Writer) error {
	c, info, err := newCopier(dir, target, errs)
	if err != nil {
		return err
	}
	c.marks = marks
	return c.fillDir(ctx, dir, target, info)
}

// copyGateFiles copies the entries of dir to target, but for the omitted ones. heir gets those that belong to the owner of dir.
func copyGateFiles(ctx context.Context, dir, target string, isOmitted func(name string) bool, heir owner, errs io.Writer) error {
	c, info, err := newCopier(dir, target, errs)
	if err != nil {
		return err
	}
	names, err := store.NamesToCopy(dir)
	if err != nil {
		return err
	}
	c.heir, c.ancestors = &heir, []fs.FileInfo{info}
	for _, name := range names {
		if isOmitted(name) {
			continue
		}
		if err := c.copyEntry(ctx, filepath.Join(dir, name), filepath.Join(target, name)); err != nil {
			return err
		}
	}
	return nil
}

func (c *copier) fillDir(ctx context.Context, from, to string, info fs.FileInfo) error {
	names, err := store.NamesToCopy(from)
	if unlessDeleted(err) != nil {
		return err
	}
	c.ancestors = append(c.ancestors, info)
	defer func() { c.ancestors = c.ancestors[:len(c.ancestors)-1] }()
	for _, name := range names {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if to == c.target && name == gatedir.AccessFile { // it has the live admin token, and no recovery needs it
			continue
		}
		if err := c.copyEntry(ctx, filepath.Join(from, name), filepath.Join(to, name)); err != nil {
			return err
		}
	}
	if to == c.target || storelayout.HoldsState(to) {
		if err := c.forbidStart(from, to); err != nil {
			return err
		}
	}
	return c.finish(to, info)
}

// forbidStart keeps every node from starting in the copy of a directory. The mark records its owner.
func (c *copier) forbidStart(from, to string) error {
	original, err := statOwner(from)
	if err != nil {
		return err
	}
	path, err := store.MarkBackup(to)
	if err != nil {
		return err
	}
	return c.finish(path, original)
}

// unlessDeleted ignores that the node has deleted a file. The verification decides whether it was needed.
func unlessDeleted(err error) error {
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// copyEntry follows symbolic links, or the backup would depend on the disk that it is meant to outlive.
func (c *copier) copyEntry(ctx context.Context, from, to string) error {
	entry, err := os.Lstat(from)
	if err != nil {
		return unlessDeleted(err)
	}
	isLink := entry.Mode()&fs.ModeSymlink != 0
	info, err := os.Stat(from)
	switch {
	case isLink && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ELOOP)):
		c.omit(from, "it is a broken link")
	case err != nil:
		return unlessDeleted(err)
	case isLink && !mayFollow(entry, info):
		c.omit(from, "it links to a file of another user")
	case info.Mode().IsRegular():
		return c.copyFile(ctx, from, to)
	case !info.IsDir():
		c.omit(from, "it is neither a file nor a directory")
	case slices.ContainsFunc(c.ancestors, func(above fs.FileInfo) bool { return os.SameFile(above, info) }):
		c.omit(from, "it links to a directory that contains it")
	case isWithin(c.target, from):
		return fmt.Errorf("%w, which includes %q", errDestInside, from)
	default:
		if err := os.Mkdir(to, 0o700); err != nil {
			return err
		}
		return c.fillDir(ctx, from, to, info)
	}
	return nil
}

// mayFollow rejects a link by which the daemon's user would have root copy the files of others.
func mayFollow(link, target fs.FileInfo) bool {
	linkOwner, _ := ownerOf(link)
	targetOwner, _ := ownerOf(target)
	return os.Geteuid() != 0 || linkOwner == 0 || linkOwner == targetOwner
}

func (c *copier) omit(path, reason string) {
	fmt.Fprintf(c.errs, "warning: %q is not copied, because %s\n", path, reason)
}

func (c *copier) copyFile(ctx context.Context, from, to string) error {
	source, err := os.Open(from)
	if err != nil {
		return unlessDeleted(err)
	}
	defer func() { _ = source.Close() }()
	info, err := source.Stat()
	if err != nil {
		return err
	}
	content := io.LimitReader(source, info.Size()) // an audit file may grow faster than it is copied
	if mark, ok := c.marks[from]; ok {
		if owner, _ := ownerOf(info); owner != mark.owner { // the copy would give one user's content to another
			return fmt.Errorf("%q: %w", from, errReplaced)
		}
		content = strings.NewReader(mark.content)
	}

	content = io.TeeReader(content, &diskpace.Writeback{Path: to, Pause: diskpace.StepPause})
	if err := createSparse(ctx, to, content); err != nil {
		return err
	}
	return c.finish(to, info)
}

// createSparse writes content to a new private file.
func createSparse(ctx context.Context, path string, content io.Reader) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	err = writeSparse(ctx, file, content)
	return errors.Join(err, file.Close())
}

func writeSparse(ctx context.Context, file *os.File, content io.Reader) error {
	block := make([]byte, blockBytes)
	zeros := make([]byte, blockBytes)
	var size int64
	for ctx.Err() == nil {
		n, err := content.Read(block)
		if !bytes.Equal(block[:n], zeros[:n]) {
			if _, err := file.WriteAt(block[:n], size); err != nil {
				return err
			}
		}
		size += int64(n)
		if errors.Is(err, io.EOF) {
			return file.Truncate(size)
		}
		if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// finish gives a complete file or directory the time and owner of its original, and syncs it. The top directory is the last, so no
// other user can enter the copy while it is written.
func (c *copier) finish(path string, original fs.FileInfo) error {
	_ = os.Chtimes(path, time.Time{}, original.ModTime()) // some file systems cannot, and a recovery does not need it
	if c.keepsOwners {
		if err := c.keepOwner(path, original); err != nil {
			fmt.Fprintf(c.errs, "warning: the copy does not keep the owners of the files: %v\n", err)
			c.keepsOwners = false
		}
	}
	return syncPath(path)
}

// keepOwner also keeps the read access to a file of another user, such as root's list of codes, which a restored gate needs.
func (c *copier) keepOwner(path string, original fs.FileInfo) error {
	user, group := ownerOf(original)
	switch {
	case path == c.target && (user == 0 || isSharedUser(user)):
		return nil // only root can enter it
	case user != c.service.user:
		if err := os.Chmod(path, original.Mode()&0o755); err != nil {
			return err
		}
	case c.heir != nil:
		user, group = c.heir.user, c.heir.group
	}
	return os.Lchown(path, user, group)
}

// syncPath syncs a file or a directory.
func syncPath(path string) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(file.Sync(), file.Close())
}
