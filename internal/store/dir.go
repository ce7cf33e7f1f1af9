package store

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

// Dir is a data directory: it holds what a member of a cluster must not forget: its identity with a start count, the starts of its
// peers, log and votes (wal), snapshots. It is locked against a second process.
type Dir struct {
	// ID is what identity.json has, or will have: Save writes it.
	ID   Identity
	Path string
	lock *dirLock
	// outer is the data directory of a standalone node, whose Path is a subdirectory of it.
	outer string

	known        knownDir
	identityFile knownJSON[Identity]
	peersFile    knownJSON[map[string]peers.Start] // only of a member
	singleFile   knownJSON[singleFile]             // only of a standalone node

	integrity atomic.Pointer[Integrity] // nil until a log has been opened
}

// Identity is identity.json. It is written whole and fsynced before anything is answered that rests on it.
type Identity struct {
	Version     int               `json:"version"`
	Incarnation peers.Incarnation `json:"incarnation"`
	Starts      uint64            `json:"starts"`
	Slot        int               `json:"slot"`
	Client      string            `json:"client"` // the address by which clients and the table of members know it
	Formed      bool              `json:"formed"`
	Cluster     peers.ClusterID   `json:"cluster"`
	Size        int               `json:"size"`
	Terms       peers.Terms       `json:"terms"`
	Promised    *peers.Promise    `json:"promised,omitempty"`
	Withdrawn   []peers.ClusterID `json:"withdrawn,omitempty"`
	// Unseen is how many of the Starts no peer has seen. They are left out of the count that peers compare, or a restored
	// backup could catch up by restarting in isolation.
	Unseen uint64 `json:"unseen_starts,omitempty"`
	// Recovered is set while the directory holds a starting state for a cluster that is yet to be bootstrapped.
	Recovered *Recovered `json:"recovered,omitempty"`
}

const (
	identityName   = storelayout.Identity
	peersName      = "peers.json"
	refusedName    = storelayout.Refused
	lockName       = "lock"
	walName        = "wal"
	walMetaName    = "wal-meta.db"
	snapshotsName  = "snapshots" // hashicorp/raft's name
	logCacheLength = 512         // entries; those that followers are sent are nearly always among the last
)

var stableIdentity = []byte("ticketing incarnation")

// ErrDirInUse says that another process has locked the data directory.
var ErrDirInUse = errors.New("in use by another process")

var (
	errStateMissing = errors.New("it has an identity, but its log is missing")
	errPeersMissing = errors.New("it has an identity, but " + peersName + " is missing")
	errStateForeign = errors.New("its log belongs to another identity")
	errStateNoName  = errors.New("it has a log, but no identity")
	errSingleDir    = errors.New("it belongs to a standalone node, but CLUSTER is set")
	errElsewhere    = errors.New("it belongs to the member at")
	errRefused      = errors.New("its peers rejected it: it was restored from a backup and may have lost votes")
	errClusterDir   = errors.New("it belongs to a cluster member, but CLUSTER is not set")
	errNewerVersion = errors.New("it was written by a newer version")
	errMalformed    = errors.New("malformed")
)

// cannotStart returns the error of a start that has failed in d with this cause.
func (d *Dir) cannotStart(cause error) error {
	return &DirError{cmp.Or(d.outer, d.Path), cause}
}

// Open locks a directory, reads the identity in it, or gives it one, and counts the start. client and slot are the
// member's as its settings have them.
func Open(path, client string, slot int) (*Dir, error) {
	lock, err := lockDir(path)
	if err != nil {
		return nil, err
	}
	removeUnfinishedSnapshots(path)
	d := &Dir{Path: path, lock: lock}
	if err := d.read(client, slot); err != nil {
		lock.Close()
		return nil, err
	}
	d.known = noteDir(path)
	d.identityFile.track(d.known, identityName)
	d.peersFile.track(d.known, peersName)
	return d, nil
}

func (d *Dir) read(client string, slot int) error {
	if err := d.identify(client); err != nil {
		return err
	}
	if d.ID.Version == 0 {
		// In this order: a directory with an identity has all that an identity needs.
		if err := writeJSON(d.Path, peersName, map[string]peers.Start{}); err != nil {
			return cannotWrite(d.Path, err)
		}
		d.ID = Identity{Version: 1, Incarnation: peers.NewIncarnation(), Slot: slot, Client: client}
	}
	if d.isRecovered() && d.ID.Starts == 0 {
		d.ID.Incarnation, d.ID.Slot, d.ID.Client = peers.NewIncarnation(), slot, client
	}
	d.ID.Starts++
	d.ID.Unseen++
	return d.Save()
}

// identify reads the identity of the member at a client address; where there is none yet, ID stays zero.
func (d *Dir) identify(client string) error {
	if exists(d.Path, singleName) {
		return d.cannotStart(errSingleDir)
	}
	if exists(d.Path, refusedName) {
		return d.cannotStart(errRefused)
	}
	err := readJSON(d.Path, identityName, &d.ID)
	switch {
	case errors.Is(err, fs.ErrNotExist) && exists(d.Path, walName):
		return d.cannotStart(errStateNoName)
	case errors.Is(err, fs.ErrNotExist) && hasStandaloneTraces(d.Path):
		return d.cannotStart(errSingleDir)
	case errors.Is(err, fs.ErrNotExist) && hasMemberTraces(d.Path):
		return d.cannotStart(errIdentityLost)
	case errors.Is(err, fs.ErrNotExist):
		d.ID = Identity{}
	case err == nil && d.isRecovered():
		return d.verifyRecovered()
	case d.ID.Version > 1: // also where that version has other fields, which is an error too
		return d.cannotStart(fmt.Errorf("%s: %w", identityName, errNewerVersion))
	case err != nil:
		return d.cannotStart(err)
	case d.ID.Version != 1 || d.ID.Unseen > d.ID.Starts:
		return d.cannotStart(fmt.Errorf("%s: %w", identityName, errMalformed))
	case d.ID.Formed && d.ID.Client != client:
		return d.cannotStart(fmt.Errorf("%w %s, and ADVERTISE is %s", errElsewhere, d.ID.Client, client))
	}
	return nil
}

// Save writes the identity down.
func (d *Dir) Save() error {
	if d.isRecovered() && d.ID.Formed {
		return d.saveBootstrapped()
	}
	if err := d.checkNotCopy(); err != nil {
		return fmt.Errorf("DATA_DIR: %w", err)
	}
	if err := d.identityFile.write(d.Path, identityName, d.ID); err != nil {
		return cannotWrite(cmp.Or(d.outer, d.Path), err)
	}
	if d.ID.Formed && d.ID.Client != standaloneClient && d.lock != nil {
		return markLock(d.lock.file, memberMark)
	}
	return nil
}

// Refuse has every further start from this directory refused. Each start raises the count, and one of the next would be above
// what the peers remember. Any goroutine may call it.
func (d *Dir) Refuse(why error) error {
	if err := writeJSON(d.Path, refusedName, why.Error()); err != nil {
		return fmt.Errorf("DATA_DIR: %w", err)
	}
	return nil
}

// Peers is the newest start of each peer, as SavePeers has written it down.
func (d *Dir) Peers() (map[peers.Incarnation]peers.Start, error) {
	known := map[string]peers.Start{}
	if err := readJSON(d.Path, peersName, &known); errors.Is(err, fs.ErrNotExist) {
		return nil, d.cannotStart(errPeersMissing)
	} else if err != nil {
		return nil, d.cannotStart(err)
	}
	last := map[peers.Incarnation]peers.Start{}
	for hex, s := range known {
		var inc peers.Incarnation
		if err := inc.UnmarshalText([]byte(hex)); err != nil {
			return nil, d.cannotStart(fmt.Errorf("%s: %w: %w", peersName, errMalformed, err))
		}
		last[inc] = s
	}
	return last, nil
}

// SavePeers returns when the starts of all peers are on disk.
func (d *Dir) SavePeers(last map[peers.Incarnation]peers.Start) error {
	out := map[string]peers.Start{}
	for inc, s := range maps.All(last) {
		out[inc.String()] = s
	}
	if err := d.checkNotCopy(); err != nil {
		return fmt.Errorf("DATA_DIR: %w", err)
	}
	if err := d.peersFile.write(d.Path, peersName, out); err != nil {
		return fmt.Errorf("DATA_DIR: %w", err)
	}
	return nil
}

// Options are how a log on disk is watched.
type Options struct {
	Limit time.Duration // an operation that takes longer has failed
	Fail  func(error)   // is told of every operation that fails; from any goroutine
	Log   hclog.Logger
	Files types.VFS // nil: the operating system's
	// Slow, if set, is called instead of Fail when an operation exceeds Limit, and the operation is waited for. A deletion that hangs calls it too.
	Slow func()
	// Full, if set, is told the cause when writes begin to wait for space, and nil when they go on; see State.WaitForSpace.
	Full func(cause error)
	// Damaged, if set, is told of damage to a file that a start needs, once until it is repaired. It must
	// not use the State.
	Damaged func(error)
	// Applied, if set, returns the index up to which the node has applied the log. Damage to those
	// entries is no failure; see Integrity.
	Applied func() uint64
}

// Recover opens the log of a member, and removes what a start left behind that became part of nothing: then it returns
// nil. A coordinator that had begun its cluster, and fell before it could write that down, has a log, though its identity
// is part of no cluster.
func (d *Dir) Recover(o Options) (*State, error) {
	if !d.ID.Formed && (d.ID.Promised == nil || !exists(d.Path, walName, walMetaName)) {
		return nil, d.removeLog()
	}
	if err := d.checkLogFiles(); err != nil {
		if !d.ID.Formed && ackedNothing(d.Path) { // it fell as the log was made, or removed
			return nil, d.removeLog()
		}
		return nil, err
	}
	st, err := d.openLog(o)
	if err != nil {
		return nil, d.cannotStart(err)
	}
	if d.ID.Formed {
		return st, nil
	}
	if last, err := st.Log.LastIndex(); err != nil || last == 0 {
		st.Close()
		return nil, errors.Join(err, d.removeLog())
	}
	return st, nil
}

// checkLogFiles verifies that the log exists. The library would make an empty log of an empty head, and of a last segment whose file
// is gone: that would forget what was acknowledged, and keep the votes.
func (d *Dir) checkLogFiles() error {
	missing := func(name string) error {
		if d.outer != "" {
			return d.cannotStart(fmt.Errorf("%s: %w or is empty", filepath.Join(standaloneName, walName, name), fs.ErrNotExist))
		}
		return d.cannotStart(fmt.Errorf("%w: %s does not exist or is empty", errStateMissing, filepath.Join(walName, name)))
	}
	log := filepath.Join(d.Path, walName)
	_, listErr := os.ReadDir(log)
	head, headErr := os.Stat(filepath.Join(log, walMetaName))
	switch {
	case unreadable(listErr):
		return d.cannotStart(listErr)
	case unreadable(headErr):
		return d.cannotStart(headErr)
	case headErr != nil || head.Size() == 0:
		return missing(walMetaName)
	case len(withSuffix(log, ".wal")) == 0:
		return missing("*.wal")
	}
	return nil
}

func (d *Dir) removeLog() error {
	d.integrity.Store(nil)
	return errors.Join(os.RemoveAll(filepath.Join(d.Path, walName)), os.RemoveAll(filepath.Join(d.Path, ackedName)),
		os.RemoveAll(filepath.Join(d.Path, snapshotsName)))
}

// Create makes the log of a node that becomes part of a cluster; what was there is removed.
func (d *Dir) Create(o Options) (st *State, err error) {
	err = withDescriptors(func() error {
		if err := d.removeLog(); err != nil {
			return fmt.Errorf("DATA_DIR: %w", err)
		}
		st, err = d.openLog(o)
		return err
	})
	return st, err
}

func (d *Dir) openLog(o Options) (*State, error) {
	path := filepath.Join(d.Path, walName)
	if err := makeDir(path); err != nil {
		return nil, err
	}
	prepare := makeAckedMark
	if exists(path, walMetaName) {
		prepare = syncRecovered
	}
	if err := prepare(d.Path); err != nil {
		return nil, err
	}
	if o.Files == nil {
		o.Files = systemFiles()
	}
	acked, err := openAckedMark(d.Path)
	if err != nil {
		return nil, err
	}
	disk := &space{dir: d.Path, files: o.Files, deletions: deletions{slow: o.Slow}, full: spaceWait{tell: o.Full}}
	opened := disk.deletions.hurry()
	defer opened()
	integrity := &Integrity{dir: d, space: disk, budget: &repairBudget{space: disk, fail: o.Fail}, options: o}
	vfs := &logFiles{VFS: sparseFallback{o.Files, disk, integrity.LogDamaged}, deletions: &disk.deletions, full: &disk.full}
	files := segment.NewFiler(path, vfs)
	list := &segmentList{files: files, dir: path, acked: acked, fail: vfs.fail, full: &disk.full}
	integrity.segments = list
	filer := sealingFiler{deferringFiler{files, disk, o.Log}, integrity}
	w, err := wal.Open(path, wal.WithLogger(o.Log), wal.WithSegmentFiler(filer), wal.WithMetaStore(list))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("opening the log: %w", err), list.Close(), acked.file.Close())
	}
	watch := newDiskWatch(w, acked, vfs, o)
	watch.integrity, integrity.log = integrity, watch
	st, err := d.watched(watch, o.Log)
	if err == nil {
		disk.deletions.wait()
		err = list.tidy(o.Log)
	}
	if err != nil {
		watch.close()
		return nil, err
	}
	d.integrity.Store(integrity)
	return st, nil
}

// watched checks a log that was opened, and puts the stores round it.
func (d *Dir) watched(watch *diskWatch, log hclog.Logger) (*State, error) {
	owner, err := watch.wal.Get(stableIdentity)
	switch {
	case err != nil:
		return nil, err
	case len(owner) == 0:
		if err := watch.wal.Set(stableIdentity, d.ID.Incarnation[:]); err != nil {
			return nil, err
		}
	case string(owner) != string(d.ID.Incarnation[:]):
		return nil, errStateForeign
	}
	integrity := watch.integrity
	snaps, err := openSnapshotStore(d.Path, log, integrity.space, integrity.report, integrity.budget.failSnapshot)
	if err != nil {
		return nil, err
	}
	integrity.snapshots = snaps
	integrity.space.snapshotBytes = func() int64 {
		_, logBytes := watch.size()
		return snaps.nextBytes(logBytes)
	}
	cache, err := raft.NewLogCache(logCacheLength, watch)
	if err = errors.Join(err, watch.check()); err != nil {
		return nil, err
	}
	if err := integrity.checkEmptyLog(); err != nil {
		return nil, err
	}
	if err := watch.overtaken(snaps); err != nil {
		return nil, err
	}
	return &State{cache, watch, snaps, watch.size, watch.close}, nil
}

// Close gives the directory free.
func (d *Dir) Close() error { return d.lock.Close() }
