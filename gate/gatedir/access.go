package gatedir

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
)

// ErrNotRunning means that no gate with a server of its own is using a directory.
var ErrNotRunning = errors.New("no gate with a server of its own is running on this directory; " +
	"for a gate with --ticketing, give its server's address with --admin instead")

// Access is what a command needs to control a gate's own server.
type Access struct {
	Admin string `json:"admin"` // host:port
	Token string `json:"token"`

	Metrics string `json:"metrics,omitempty"` // host:port of the gate's; empty in a file of release 1.7.0 or earlier
}

// Publish makes access readable by the directory's owner, until withdraw. Only the gate whose server has the directory may call it.
//
// The file stays locked meanwhile. That tells it from the file of a killed gate, whose port another server may have by now.
func (d Dir) Publish(access Access) (withdraw func(), err error) {
	content, err := json.Marshal(access)
	if err != nil {
		return nil, err
	}
	path := d.file(AccessFile)
	var held *os.File
	err = writeWhole(path, append(content, '\n'), func(temporary, path string) error {
		held, err = os.OpenFile(temporary, os.O_RDWR, 0) // NFS locks exclusively only for writers
		if err != nil {
			return err
		}
		if err := syscall.Flock(int(held.Fd()), syscall.LOCK_EX); err != nil {
			return err
		}
		return os.Rename(temporary, path)
	})
	if err != nil {
		_ = held.Close() // which may be nil
		return nil, err
	}
	return func() {
		_ = os.Remove(path) // without its lock, the file counts for nothing
		_ = held.Close()
	}, nil
}

// ReadAccess returns what the gate with this --data-dir has published, or ErrNotRunning.
func ReadAccess(given string) (Access, error) {
	dir, err := locate(given)
	if err != nil {
		return Access{}, err
	}
	file, err := os.Open(filepath.Join(dir, AccessFile))
	if errors.Is(err, fs.ErrNotExist) {
		return Access{}, fmt.Errorf("%s: %w", dir, ErrNotRunning)
	}
	if err != nil {
		return Access{}, err
	}
	defer func() { _ = file.Close() }()
	if err := syscall.Flock(int(file.Fd()), syscall.LOCK_SH|syscall.LOCK_NB); err == nil {
		return Access{}, fmt.Errorf("%s: %w", dir, ErrNotRunning)
	}
	var access Access
	if err := json.NewDecoder(file).Decode(&access); err != nil || access.Admin == "" {
		return Access{}, fmt.Errorf("%s is damaged; restart the gate", file.Name())
	}
	return access, nil
}
