package operator

import (
	"os"
	"path/filepath"
	"strings"
)

// mountEscapes spells a path as the kernel does in its table of mounts.
var mountEscapes = strings.NewReplacer(" ", `\040`, "\t", `\011`, "\n", `\012`, `\`, `\134`)

// readMounts returns the mounts of this process, in the form of proc_pid_mountinfo(5). It returns ""
// on other systems than Linux.
func readMounts() string {
	mounts, _ := os.ReadFile("/proc/self/mountinfo")
	return string(mounts)
}

// checkMount finds a file that is mounted by itself, and so misses a replacement of its original.
// Within the gate's container, the check reads the same outdated text as the gate, so comparing the
// two would show nothing.
func (f *findings) checkMount(mounts, path string) {
	const (
		rootField, pointField = 3, 4
		cure                  = "mount its directory instead"
	)
	resolved, err := filepath.Abs(path)
	if err == nil {
		resolved, err = filepath.EvalSymlinks(resolved)
	}
	if err != nil { // reading the file has reported that
		return
	}
	var original string
	for line := range strings.Lines(mounts) {
		fields := strings.Split(line, " ")
		if len(fields) > pointField && fields[pointField] == mountEscapes.Replace(resolved) {
			original = fields[rootField] // the last mount covers the others
		}
	}
	switch {
	case strings.HasSuffix(original, "//deleted"):
		f.addProblem("%s is mounted by itself, and its original has been replaced; "+cure, printable(path))
	case original != "":
		f.addWarning("%s is mounted by itself, and so misses an edit that replaces it; "+cure, printable(path))
	}
}
