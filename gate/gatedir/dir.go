// Package gatedir is the data directory of a gate. It holds the gate's secrets, the flags of its last start, the state and audit log
// of its own server, and what an operator's command needs to reach that server.
package gatedir

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/ticketing-go/ticketing/internal/durable"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// The entries of a directory.
const (
	SecretFile     = "gate-secret"
	AdminTokenFile = "admin-token"
	StateFile      = "gate-state.json"
	SaleFile       = "gate-sale.json"
	AccessFile     = "admin-access.json"
	PlacesFile     = "gate-places"
	SalesDir       = "gate-presales"
	ServerDir      = "server"
	AuditDir       = "audit"

	// UnfinishedFile exists while `ticketingd recover` writes the directory.
	UnfinishedFile = "recovery-unfinished"
	// CheckSecretFile exists from a recovery until the first start that succeeds. Deleting it permits another secret.
	CheckSecretFile = "check-secret"
	// QueueLostFile exists from the loss of the server's state until the gate has paused its new door.
	QueueLostFile = "queue-lost"
)

// replacedSuffix marks a file that Open has replaced with that of a later start.
const replacedSuffix = ".replaced"

// Dir is a data directory. Open makes its paths absolute.
type Dir struct {
	Path string
	// Server and Audit are inside Path, unless IsSplit.
	Server, Audit string
}

// At returns the directory with exactly this path, without looking at it.
func At(path string) Dir {
	return Dir{Path: path, Server: filepath.Join(path, ServerDir), Audit: filepath.Join(path, AuditDir)}
}

// Open resolves the value of --data-dir for a starting gate. A leading ~ or $HOME is expanded, and every other character stands for
// itself. Open finds the state of releases up to 1.3.0, whose gate and server read the value differently, and leaves it usable by them.
func Open(given string) (Dir, error) {
	path, err := locate(given)
	if err != nil {
		return Dir{}, err
	}
	if err := At(path).adoptFiles(given); err != nil {
		return Dir{}, err
	}
	return Find(given)
}

// Find is Open without any change to a file.
func Find(given string) (Dir, error) {
	path, err := locate(given)
	if err != nil {
		return Dir{}, err
	}
	d := At(path)
	if d.Exists() && !input.Exists(d.Server) {
		d.findSplitServer(given)
	}
	return d, nil
}

// CheckWritable returns an error if this process could not create a file in d, or d itself.
func (d Dir) CheckWritable() error { return durable.CheckAccess(d.Path, durable.Write) }

// IsSplit reports whether an earlier release has left the server's state outside the directory.
func (d Dir) IsSplit() bool { return d.Server != filepath.Join(d.Path, ServerDir) }

// HasServer reports whether the server's directory exists.
func (d Dir) HasServer() bool { return input.Exists(d.Server) }

// PrepareServer creates the server's directory. From then on, Open does not look for one elsewhere.
func (d Dir) PrepareServer() error { return durable.MakeDir(d.Server, 0o700) }

// locate keeps an unexpanded name under which a server has state, because the server has always preferred that.
func locate(given string) (string, error) {
	if input.Exists(filepath.Join(given, ServerDir)) {
		return filepath.Abs(given)
	}
	return filepath.Abs(input.ExpandHome(given, os.Getenv("HOME")))
}

// adoptFiles copies the files that an earlier gate wrote below a directory named ~, unless d has its own from a later start. The
// secret of the latest start has signed the tickets of those who wait. A file that it replaces gets replacedSuffix.
func (d Dir) adoptFiles(given string) error {
	startedThere := isNewer(filepath.Join(given, StateFile), d.file(StateFile))
	for _, name := range []string{SecretFile, AdminTokenFile, StateFile} { // the state is last, so that a failure is repeated
		if input.Exists(d.file(name)) && !startedThere {
			continue
		}
		content, err := os.ReadFile(filepath.Join(given, name))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := d.setAside(name, content); err != nil {
			return err
		}
		if err := createOnce(d.file(name), content); err != nil {
			return err
		}
	}
	return nil
}

// setAside renames the named file, unless it is missing or has this content.
func (d Dir) setAside(name string, content []byte) error {
	own, err := os.ReadFile(d.file(name))
	if errors.Is(err, fs.ErrNotExist) || (err == nil && bytes.Equal(own, content)) {
		return nil
	}
	if err := os.Rename(d.file(name), d.file(name+replacedSuffix)); err != nil {
		return err
	}
	return durable.SyncDir(d.Path)
}

// isNewer reports whether both files exist, and a was written after b.
func isNewer(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && infoA.ModTime().After(infoB.ModTime())
}

// findSplitServer looks where the server of an earlier gate kept its state, which took " #" for the start of a comment.
func (d *Dir) findSplitServer(given string) {
	server, serverErr := filepath.Abs(input.Path(filepath.Join(given, ServerDir)))
	audit, auditErr := filepath.Abs(input.Path(filepath.Join(given, AuditDir)))
	if serverErr == nil && auditErr == nil && storelayout.HoldsStandaloneLog(server) {
		d.Server, d.Audit = server, audit
	}
}

func (d Dir) file(name string) string { return filepath.Join(d.Path, name) }
