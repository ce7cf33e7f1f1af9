package gatedir

import (
	"os"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// HasServerState reports whether the gate's own server has state, which may be damaged or recovered.
func (d Dir) HasServerState() bool { return storelayout.HoldsState(d.Server) }

// WasUsed reports whether d has any file of an earlier start, which need not have succeeded.
func (d Dir) WasUsed() bool {
	exists := func(name string) bool { return input.Exists(d.file(name)) }
	return slices.ContainsFunc([]string{SecretFile, AdminTokenFile, StateFile, AccessFile, PlacesFile}, exists) || d.hasAuditFile()
}

// HasLostQueue reports whether the gate's last start had a server of its own, whose state is gone.
// The secrets are no evidence, because they precede the server, and an operator may supply them.
func (d Dir) HasLostQueue() bool {
	if d.HasServerState() || d.UsesCluster() {
		return false
	}
	state, _ := d.ReadState() // a damaged state is no evidence
	return state.Flags.OwnServer || input.Exists(d.file(AccessFile)) || d.hasAuditFile()
}

func (d Dir) hasAuditFile() bool {
	entries, _ := os.ReadDir(d.Audit) // the server reports a directory that it cannot read
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool { return strings.HasSuffix(entry.Name(), ".jsonl") })
}
