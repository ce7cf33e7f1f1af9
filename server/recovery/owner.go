package recovery

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ticketing-go/ticketing/internal/durable"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

var errLinked = errors.New("it is a link to another file")

// owner is the user and the group of a file. The zero value is root.
type owner struct{ user, group int }

func ownerOfPath(path string) (owner, error) { return ownerFromStat(os.Stat(path)) }

func ownerFromStat(info fs.FileInfo, err error) (owner, error) {
	if err != nil {
		return owner{}, err
	}
	user, group := ownerOf(info)
	return owner{user, group}, nil
}

// Other programs also run as these users: systemd's dynamic ones, that of most containers, and nobody,
// who owns the state of every dynamic user from systemd 257 on.
const firstSharedUser, lastSharedUser = 61184, 65534

func isSharedUser(user int) bool { return user >= firstSharedUser && user <= lastSharedUser }

// statOwner describes a file that belongs to the user of the service whose data is in dir. That is
// dir itself, unless it is a backup that root has kept to itself: its mark then has the owner.
func statOwner(dir string) (fs.FileInfo, error) {
	info, err := os.Stat(dir)
	if err != nil {
		return nil, err
	}
	if user, _ := ownerOf(info); user != 0 {
		return info, nil
	}
	if isBackup, _ := storelayout.IsBackup(dir); !isBackup {
		return info, nil
	}
	return os.Lstat(filepath.Join(dir, storelayout.Refused))
}

// formerOwner returns the user of the service whose data directory or backup dir is.
func formerOwner(dir string) (owner, error) { return ownerFromStat(statOwner(dir)) }

// take makes o the owner of the directory at path, but not of its entries. It does nothing unless root runs the command.
func (o owner) take(path string, errs io.Writer) {
	if os.Geteuid() != 0 {
		return
	}
	if err := errors.Join(os.Chown(path, o.user, o.group), syncPath(path)); err != nil {
		fmt.Fprintf(errs, ownerWarning, path, oneLine(err))
	}
}

const ownerWarning = "warning: give %s and its files to the service's user before it starts: %v\n"

// createDir creates a private directory unless it exists. Missing parents are not private, because the service must pass through them.
func createDir(path string) error {
	if _, err := os.Stat(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	parent := filepath.Dir(filepath.Clean(path))
	if err := durable.MakeDir(parent, 0o755); err != nil {
		return err
	}
	if err := os.Mkdir(path, 0o700); err != nil {
		return err
	}
	return syncPath(parent)
}

// writeNode calls write, which fills NEW_DIR, and gives the files to the owner of NEW_DIR. If write has to create that directory, it
// gets the owner of OLD_DIR.
func writeNode(cmd command, errs io.Writer, write func() error) error {
	former, err := formerOwner(cmd.oldDir)
	if err != nil {
		return err
	}
	_, missing := os.Lstat(cmd.newDir)
	if err := write(); err != nil {
		return err
	}
	if missing != nil {
		former.take(cmd.newDir, errs)
	}
	giveFiles(cmd.newDir, errs)
	return nil
}

// giveFiles only warns of a failure, because the state is complete.
func giveFiles(dir string, errs io.Writer) {
	if err := inheritOwner(dir); err != nil {
		fmt.Fprintf(errs, ownerWarning, dir, err)
	}
}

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
