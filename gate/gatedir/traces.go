package gatedir

import (
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/internal/durable"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// HasServerState reports whether the gate's own server has state, which may be damaged or recovered.
func (d Dir) HasServerState() bool { return storelayout.HoldsState(d.Server) }

// NoteLostQueue creates QueueLostFile if the state of the gate's own server is gone. It must precede
// the start of a server, whose new state hides the loss.
func (d Dir) NoteLostQueue() error {
	if !d.hasLostQueue() {
		return nil
	}
	return createOnce(d.file(QueueLostFile), nil)
}

// HasNotedLostQueue reports whether QueueLostFile exists.
func (d Dir) HasNotedLostQueue() bool { return input.Exists(d.file(QueueLostFile)) }

// ForgetLostQueue removes QueueLostFile, which must exist.
func (d Dir) ForgetLostQueue() error {
	if err := os.Remove(d.file(QueueLostFile)); err != nil {
		return err
	}
	return durable.SyncDir(d.Path)
}

// hasLostQueue reports whether the gate's last start had a server of its own, whose state is gone.
// The secrets are no evidence, because they precede the server, and an operator may supply them.
func (d Dir) hasLostQueue() bool {
	if d.HasServerState() || d.UsesCluster() {
		return false
	}
	state, _ := d.ReadState() // a damaged state is no evidence
	return state.Flags.OwnServer || input.Exists(d.file(AccessFile)) || d.hasAuditFile() || d.hasPlaces() || d.hasServerTraces()
}

// hasPlaces is false for the empty file that a first start writes before it has a server.
func (d Dir) hasPlaces() bool { return hasContent(d.file(PlacesFile)) }

// hasServerTraces reports whether the server's directory has anything that a server writes only once
// it has state. The log's directory alone does not count, because it may be a mount point.
func (d Dir) hasServerTraces() bool {
	entries, _ := os.ReadDir(filepath.Join(d.Server, storelayout.Standalone)) // the server reports a directory that it cannot read
	isOwn := func(entry os.DirEntry) bool { return entry.Name() != "lost+found" }
	return slices.ContainsFunc(entries, isOwn) || hasContent(filepath.Join(d.Server, "lock"))
}

func hasContent(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() > 0
}

func (d Dir) hasAuditFile() bool {
	entries, _ := os.ReadDir(d.Audit) // the server reports a directory that it cannot read
	return slices.ContainsFunc(entries, func(entry os.DirEntry) bool { return strings.HasSuffix(entry.Name(), ".jsonl") })
}
