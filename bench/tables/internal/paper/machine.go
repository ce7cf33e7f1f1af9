package paper

import (
	"fmt"
	"runtime"
	"strings"
)

func machine() string {
	return fmt.Sprintf("%s, %d cores, %s, %s", firstOf("/proc/cpuinfo", "model name"), runtime.NumCPU(), runtime.GOARCH, kernel())
}

// withoutUsualMachine removes this machine and Go version from the caption in text, if the document
// states them for all of its tables.
func withoutUsualMachine(text, document string) string {
	if !strings.Contains(document, machine()+", with "+runtime.Version()+".") {
		return text
	}
	text = strings.Replace(text, machine()+", ", "", 1)
	return strings.Replace(text, runtime.Version()+", ", "", 1)
}
