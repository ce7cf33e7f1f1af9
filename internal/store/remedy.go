package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	"github.com/hashicorp/raft-wal/types"

	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// DirError says that a node cannot start with a data directory. Its message ends with the remedy
// for the cause. The directory may be intact, so a caller must not discard it because of this error.
type DirError struct {
	Dir string
	Err error
}

func (e *DirError) Error() string {
	// Access comes first, because the cause cannot tell: an inaccessible file looks like a missing
	// one, and the libraries do not wrap all their errors.
	if path := deniedPath(e.Dir); path != "" {
		return fmt.Sprintf("DATA_DIR %s: %s: %v: "+grantAccess, e.Dir, path, fs.ErrPermission, os.Getuid())
	}
	return fmt.Sprintf("DATA_DIR %s: %v: %s", e.Dir, e.Err, remedy(e.Dir, e.Err))
}

// Unwrap is the cause.
func (e *DirError) Unwrap() error { return e.Err }

// Is matches fs.ErrPermission if this process lacks access to the node's files, whatever the cause.
func (e *DirError) Is(target error) bool {
	return target == fs.ErrPermission && deniedPath(e.Dir) != ""
}

// cannotWrite describes a failed write to dir. Only a full disk has a known remedy.
func cannotWrite(dir string, cause error) error {
	if outOfSpace(cause) {
		return &DirError{dir, cause}
	}
	return fmt.Errorf("DATA_DIR: %w", cause)
}

// Remedies for a directory that is intact, or may be.
const (
	grantAccess = "the node runs as user %d, who must own the directory and all its files (chown -R), " +
		"be able to read and write them (chmod -R u+rwX), and to enter the directories above it"
	freeDisk       = "free some space on its disk, and restart"
	installNewer   = "install that version"
	setPersistAll  = "set PERSIST=all"
	startRecovered = "start it as a member of a new cluster, or with PERSIST=all"

	setCluster = "keep the directory, and set CLUSTER as on the other members. " +
		"To replace the cluster with one node, follow " + resizeManual
	unsetCluster = "to stay standalone, remove CLUSTER. To grow into a cluster, keep the directory and follow " + resizeManual +
		": without `ticketingd recover` or `ticketing init --first-token auto`, a cluster repeats this node's tokens. " +
		"Only if no client has ever used this node, move the directory away to start as a new member"
	restoreAddress = "keep the directory, and start the node at that address, unless that member is still running. " +
		`To move it, add a new member as in "Change members" in docs/OPERATIONS.md. ` +
		"To move all members at once, use `ticketingd recover` (docs/RECOVERY.md)"
	keepDirectory = "keep the directory, which may be intact. Correct the cause, and restart " +
		`("A node refuses its directory" in docs/RUNBOOK.md)`

	resizeManual = `"Change the number of nodes" in docs/OPERATIONS.md`
)

// Remedies for a directory that no node can use again. A node without CLUSTER grants held keys again
// from an empty directory, and a service manager may restart it at any moment. The remedies therefore
// stop the service or change the settings before they move the directory.
const (
	rejoin = "if the other members have a quorum, first make sure that CLUSTER is set as on them. " +
		"Then move the directory away, and restart to rejoin as a new member. " +
		"Otherwise keep it, and recover the cluster with `ticketingd recover` (docs/RECOVERY.md)"
	restoreBackup = "stop the service, move the directory away, and restore it with " +
		"`ticketingd recover BACKUP DATA_DIR --first-token auto --grace SECONDS` (docs/RECOVERY.md)"
	recoverAgain = "stop the service, move the directory away, and run `ticketingd recover` again"
	recoverQueue = "cannot tell which tokens were issued. To keep the queue, stop the service " +
		"and use `ticketingd recover` (docs/RECOVERY.md). If that fails, " + raiseTokens
	recoverWithoutIdentity = "cannot tell which tokens were issued. To keep the queue, stop the service " +
		"and use `ticketingd recover` on a copy, as in " + storelayout.IdentityManual + ". If that fails, " + raiseTokens
	replaceTokenFile = "cannot tell which tokens were issued, so " + raiseTokens

	raiseTokens = "first set FIRST_TOKEN=auto, and GRACE to the longest lease. Then move the directory away, and restart"
)

// remedy says what the operator should do about a start in dir that has failed with cause. It
// advises giving up the directory only for a cause that is known to make it unusable.
func remedy(dir string, cause error) string {
	switch {
	case outOfSpace(cause):
		return freeDisk
	case unreadable(cause):
		return keepDirectory
	case errors.Is(cause, errNewerVersion):
		return installNewer
	case errors.Is(cause, errNeedsPersistAll):
		return setPersistAll
	case errors.Is(cause, errRecoveredState):
		return startRecovered
	case errors.Is(cause, errClusterDir):
		return setCluster
	case errors.Is(cause, errSingleDir):
		return unsetCluster
	case errors.Is(cause, errElsewhere):
		return restoreAddress
	case errors.Is(cause, errRecoveredDamaged):
		return recoverAgain
	case errors.Is(cause, errBackup) && exists(dir, identityName):
		return rejoin
	case errors.Is(cause, errBackup):
		return restoreBackup
	case isDamage(cause):
		return remedyForDamage(dir)
	}
	return keepDirectory
}

// remedyForDamage depends on what else knows the tokens: a member has its peers, and a standalone
// node has at most the rest of its log.
func remedyForDamage(dir string) string {
	isStandalone := exists(dir, standaloneName) && !exists(dir, identityName)
	switch {
	case isStandalone && hasLostIdentity(dir):
		return recoverWithoutIdentity
	case isStandalone:
		return recoverQueue
	case exists(dir, singleName), hasMark(dir, standaloneMark):
		return replaceTokenFile
	}
	return rejoin
}

// hasLostIdentity reports whether a recovery would reject the log of a standalone node for its identity.
func hasLostIdentity(dir string) bool {
	source := Source{root: dir, path: filepath.Join(dir, standaloneName)}
	return errors.Is(source.identify(), storelayout.ErrIdentityLost)
}

// damages are the causes which prove that a directory has lost some of its state.
var damages = []error{
	fs.ErrNotExist, errMalformed, errChecksum, errRefused,
	errStateMissing, errStateForeign, errStateNoName, errIdentityLost, errPeersMissing,
	errMarkMissing, errMarkSpoilt, errLogCut, errSpoilt, errSnapshotMissing,
	types.ErrCorrupt,
	raft.ErrLogNotFound, // Raft finds a gap between the snapshot and the log
}

func isDamage(cause error) bool {
	return slices.ContainsFunc(damages, func(damage error) bool { return errors.Is(cause, damage) })
}
