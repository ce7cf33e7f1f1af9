package recovery

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/gate/calendar"
	"github.com/ticketing-go/ticketing/gate/gatedir"
)

const (
	flagsReminder = "Also keep the gate's flags. The Debian package has them in /etc/ticketing/gate.conf.\n"

	uncopiedWarning = "warning: the gate reads %q, which is not in the backup. Keep a copy of it too.\n"
	calendarWarning = "warning: the backup may lack lists of codes, because the calendar %q is unreadable or invalid. " +
		"Check it with `ticketing gate rooms`.\n"
	unrecordedWarning = "warning: this gate has not recorded its files. Keep a copy of any calendar, list of codes or template " +
		"outside its directory: mailed codes cannot be made again.\n"
)

// warnOfUncopied names each file that the gate of dir reads, and that its backup lacks.
func warnOfUncopied(dir, backup gatedir.Dir, errs io.Writer) {
	state, _ := backup.ReadState() // a damaged state has no files
	if state.Files == nil {
		fmt.Fprint(errs, unrecordedWarning)
		return
	}
	files := state.Files.Others
	if name := state.Files.Calendar; name != "" {
		files = slices.Concat(files, []string{name}, listsOf(dir, name, errs))
	}
	slices.Sort(files)
	for _, name := range slices.Compact(files) {
		if _, err := os.Stat(pathIn(backup, name)); err != nil || filepath.IsAbs(name) {
			fmt.Fprintf(errs, uncopiedWarning, pathIn(dir, name))
		}
	}
}

// listsOf returns the lists of codes that a calendar's rooms still need. It reads the calendar,
// which may have changed since the gate started.
func listsOf(dir gatedir.Dir, name string, errs io.Writer) (lists []string) {
	path, now := pathIn(dir, name), time.Now()
	info, err := os.Stat(path)
	var rooms *calendar.Calendar
	if err == nil && info.Mode().IsRegular() { // a pipe would block
		rooms, _ = calendar.Read(path, now) // whose error may quote the file
	}
	if rooms == nil {
		fmt.Fprintf(errs, calendarWarning, path)
		return nil
	}
	for _, room := range rooms.Remaining(now) {
		if room.Codes != "" {
			lists = append(lists, dir.Relative(room.Codes))
		}
	}
	return lists
}

// pathIn undoes dir.Relative.
func pathIn(dir gatedir.Dir, name string) string {
	if filepath.IsAbs(name) {
		return name
	}
	return filepath.Join(dir.Path, name)
}
