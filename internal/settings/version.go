package settings

import (
	"cmp"
	"runtime/debug"
)

// sourceVersion is the version of this source. The client packages and the changelog repeat it, and scripts/release reads it.
const sourceVersion = "1.23.0"

// release overrides sourceVersion. The linker sets it.
var release string

// Version returns the release's version number and its commit. commit is empty if the build did not see a repository.
func Version() (version, commit string) {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				commit = s.Value
			}
		}
	}
	return cmp.Or(release, sourceVersion), commit
}
