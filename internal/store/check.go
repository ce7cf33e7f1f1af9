package store

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/ticketing-go/ticketing/internal/durable"
)

// Check says whether a start would take a data directory, and changes nothing in it. So it does not read a member's log: to open
// that may change it. client is the member's client address; empty: a single node. ErrDirInUse says that a start would take the
// directory, were no other process there.
func Check(path, client string) error {
	if err := checkNotBackup(path); err != nil {
		return err
	}
	if err := CheckWritable("DATA_DIR", path); err != nil {
		return err
	}
	var err error
	if client == "" {
		err = (&TokenFile{dir: path}).read()
	} else {
		err = (&Dir{Path: path}).checkMember(client)
	}
	if err != nil {
		return err
	}
	return checkUnlocked(path)
}

// checkUnlocked returns ErrDirInUse if a process has locked the directory.
func checkUnlocked(path string) error {
	if err := checkUnclaimed(path); err != nil {
		return err
	}
	if err := checkFileUnlocked(path, lockName, unix.LOCK_EX); err != nil {
		return err
	}
	return checkLogUnlocked(path)
}

// checkLogUnlocked finds a running node whose lock file has been deleted or replaced, by the lock that
// bbolt holds on its log. Without this check, a start would rewrite the identity, and then wait for
// that lock forever.
func checkLogUnlocked(path string) error {
	// Shared probes do not refuse each other. Without a lock file, the probe must also find a
	// recovery, whose lock on the log is shared.
	mode := unix.LOCK_SH
	if !exists(path, lockName) {
		mode = unix.LOCK_EX
	}
	meta := filepath.Join(walName, walMetaName)
	return errors.Join(checkFileUnlocked(path, meta, mode), checkFileUnlocked(path, filepath.Join(standaloneName, meta), mode))
}

func checkFileUnlocked(path, name string, mode int) error {
	access := os.O_RDONLY
	if mode == unix.LOCK_EX {
		access = os.O_RDWR // NFS locks exclusively only for writers
	}
	lock, err := os.OpenFile(filepath.Join(path, name), access, 0)
	if err != nil {
		return nil // nobody has ever started from it
	}
	defer lock.Close() // and with it the lock
	err = flock(int(lock.Fd()), mode|unix.LOCK_NB)
	if err != nil {
		return cannotLock(path, name, err)
	}
	return nil
}

// checkMember looks whether all that a member must not forget is there.
func (d *Dir) checkMember(client string) error {
	if err := d.identify(client); err != nil || d.ID.Version == 0 {
		return err
	}
	if _, err := d.Peers(); err != nil {
		return err
	}
	if d.ID.Formed {
		return d.checkLogFiles()
	}
	return nil
}

// CheckWritable says whether a start could write into the directory that a setting names, or make it.
func CheckWritable(setting, path string) error {
	if err := durable.CheckAccess(path, durable.ReadWrite); err != nil {
		return fmt.Errorf("%s: %w", setting, err)
	}
	return nil
}
