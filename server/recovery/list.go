package recovery

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
)

var errManyBackups = errors.New("it is a directory of backups: name one of them")

// backupLikeName matches what an operator may take for a backup.
var backupLikeName = regexp.MustCompile(`^ticketing|\.(tgz|tar|tar\.gz|zip)$`)

// listedBackup is an entry in a directory of backups.
type listedBackup struct {
	path string
	kind kind
}

// isDated reports whether archiveName has named the backup.
func (b listedBackup) isDated() bool { return archivePattern.MatchString(filepath.Base(b.path)) }

// listBackups returns the backups in dir, sorted by name, and the paths that only look like backups.
func listBackups(dir string) (backups []listedBackup, unreadable []string) {
	entries, _ := os.ReadDir(dir) // classify has reported any error
	for _, entry := range entries {
		name := entry.Name()
		path := filepath.Join(dir, name)
		if isHidden(name) {
			continue
		}
		found, isDataDir := classifyDataDir(path)
		switch {
		case isDataDir:
			backups = append(backups, listedBackup{path, found})
		case archivePattern.MatchString(name) || startsLikeBackup(path):
			backups = append(backups, listedBackup{path, kindArchive})
		case backupLikeName.MatchString(name):
			unreadable = append(unreadable, path)
		}
	}
	return backups, unreadable
}

// printBackups is Run for a directory of backups. The container image has no ls.
func printBackups(cmd command, out, errs io.Writer) error {
	backups, _ := listBackups(cmd.oldDir)
	hasDated := slices.ContainsFunc(backups, listedBackup.isDated)
	for _, backup := range backups {
		// Scripts take the last of the dated files for the newest, so other names stay out of their list.
		if hasDated && !backup.isDated() {
			fmt.Fprintf(errs, "warning: %s is a backup too, and may be newer\n", displayName(backup.path))
		} else {
			fmt.Fprintln(out, displayName(backup.path))
		}
	}
	if cmd.newDir != "" || cmd.strict {
		return fmt.Errorf("%s: %w", cmd.oldName, errManyBackups)
	}
	return nil
}
