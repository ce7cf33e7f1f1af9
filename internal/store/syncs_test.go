package store

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/testkit/ondisk"
)

// These are the changes that the package leaves unsynced on purpose.
var (
	lockUnsynced            = ondisk.Unsynced("create lock", "a start creates it again")
	raiseUnsynced           = ondisk.Unsynced("write acked", "a mark that is too low rejects no intact log")
	standaloneRaiseUnsynced = ondisk.Unsynced("write raft/acked", "a mark that is too low rejects no intact log")

	// Both are synced with the segment's first entry.
	emptySegmentName    = ondisk.Unsynced("create wal/*.wal", "raft-wal creates a missing last segment again")
	segmentSizeUnsynced = ondisk.Unsynced("write wal/*.wal", "the preallocation and its trimming change no entry")
	fullSegmentTrimmed  = ondisk.Unsynced("write wal/*-0000000000000000.wal", "trimming it changes no entry")

	snapshotFileNames = ondisk.Unsynced("create snapshots/*/*", "hashicorp/raft syncs these files and their directory's rename, "+
		"which persists their names on ext4, XFS and btrfs; a stopping node on a slow disk has no time for a further sync")
	oldSnapshots = ondisk.Unsynced("remove snapshots/*", "a start prefers the newest snapshot, which is on disk")
)

func TestTheTokenFileIsOnDiskAfterEachStep(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		dir := filepath.Join(disk.Root, "new", "data")
		var tokens *TokenFile
		open := func() (err error) {
			tokens, err = OpenTokenFile(dir, 1)
			return err
		}
		disk.Step("the first start", open, ondisk.Unsynced("create new/data/lock", "a start creates it again"))
		disk.Step("reserving tokens", func() error { return tokens.Reserve(2 * tokenBlock) })
		disk.Step("a longer lease", func() error { return tokens.Longest(time.Minute) })
		disk.Step("a shorter grace period", func() error { return tokens.Shorten(time.Second) })
		disk.Step("naming the tokens", func() error {
			_, err := tokens.Name("name")
			return err
		})
		must(t, os.Remove(filepath.Join(dir, singleName)))
		disk.Settle()
		disk.Step("a repair", func() error {
			_, err := tokens.Repair()
			return err
		})
		must(t, tokens.Close())
		disk.Step("a restart", open)
		must(t, tokens.Close())
	})
}

func TestAMembersSmallFilesAreOnDiskAfterEachStep(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		var d *Dir
		disk.Step("the first start", func() (err error) {
			d, err = Open(disk.Root, self, 1)
			return err
		}, lockUnsynced, ondisk.InOrder("rename peers.json", "rename identity.json"))
		defer func() { must(t, d.Close()) }()
		disk.Step("saving the identity", d.Save)
		disk.Step("saving the peers", func() error { return d.SavePeers(map[peers.Incarnation]peers.Start{}) })
		disk.Step("a refusal", func() error { return d.Refuse(errRefused) })
		disk.Step("a removal", d.NoteRemoved)
		disk.Step("a commit mark", func() error { return d.SaveCommitMark(CommitMark{Index: 1}) },
			ondisk.Unsynced("* committed", "an earlier mark, or none, only detects fewer losses"))
		disk.Step("the mark of a loss", func() error { return d.SaveCommitMark(CommitMark{Index: 1, Lost: true}) })
		disk.Step("forgetting a removal", d.ForgetRemoved,
			ondisk.Unsynced("remove removed", "the file only causes a warning"))
	})
}

// tracedMember returns a running member with one entry, all of whose files are on disk.
func tracedMember(t *testing.T, disk *ondisk.Disk) *runningMember {
	setSegmentSize(t, 4096)
	memberDir(t, disk.Root, 1)
	m := &runningMember{t: t, last: 1}
	must(t, m.open(disk.Root))
	t.Cleanup(m.stop)
	disk.Settle()
	return m
}

// settled returns a step that also waits for what it has started in the background.
func (m *runningMember) settled(step func() error) func() error {
	return func() error {
		err := step()
		log := m.Stable.(*diskWatch)
		_, rotation := log.settledLastIndex()
		log.files.deletions.wait()
		return errors.Join(err, rotation)
	}
}

// appending returns a step that appends so many entries in one write.
func (m *runningMember) appending(entries uint64) func() error {
	return m.settled(func() error {
		m.last += entries
		return storeBatch(m.State, 1, m.last-entries+1, m.last)
	})
}

// deleting returns a step that deletes a range of entries.
func (m *runningMember) deleting(first, last uint64) func() error {
	return m.settled(func() error { return m.Log.DeleteRange(first, last) })
}

func TestTheLogIsOnDiskAfterEachStep(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		setSegmentSize(t, 4096)
		d, err := Open(disk.Root, self, 1)
		must(t, err)
		m := &runningMember{t: t, dir: d}
		disk.Step("creating the log", func() (err error) {
			m.State, err = d.Create(quietDisk(t))
			return err
		}, emptySegmentName, segmentSizeUnsynced, ondisk.SyncedBefore("create wal/wal-meta.db*"))
		defer m.stop()

		// The mark must never be ahead of the disk.
		raisedLast := ondisk.SyncedBefore("write acked")
		disk.Step("the first append", m.appending(1), raiseUnsynced, raisedLast)
		disk.Settle()
		disk.Step("a later append", m.appending(1), raiseUnsynced, raisedLast, ondisk.InOrder("fdatasync wal/*.wal"))
		disk.Settle()
		disk.Step("a term", func() error { return m.Stable.SetUint64([]byte("term"), 2) })
		disk.Step("a vote", func() error { return m.Stable.Set([]byte("vote"), []byte("me")) })
		disk.Step("filling a segment", m.appending(200), raiseUnsynced, emptySegmentName, segmentSizeUnsynced,
			ondisk.InOrder("write wal/*.wal", "fdatasync wal/*.wal", "write wal/wal-meta.db", "create wal/*.wal"))
		disk.Step("an append to the next segment", m.appending(3), raiseUnsynced, fullSegmentTrimmed)
		disk.Settle()
		disk.Step("a compaction", m.deleting(1, 203), ondisk.InOrder("fdatasync wal/wal-meta.db", "remove wal/*.wal"))
		disk.Step("overwriting the last entry", m.deleting(m.last, m.last), emptySegmentName, segmentSizeUnsynced,
			ondisk.InOrder("write acked", "fsync acked", "write wal/wal-meta.db"))
		disk.Settle()
		disk.Step("emptying the log", m.deleting(1, m.last), emptySegmentName, segmentSizeUnsynced,
			ondisk.InOrder("write acked", "fsync acked", "write wal/wal-meta.db"))
	})
}

func TestASnapshotIsOnDiskBeforeOlderOnesGo(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		m := tracedMember(t, disk)
		snapshot := m.settled(func() error {
			m.last++
			return storeSnapshot(m.State, 1, m.last)
		})
		disk.Step("the first snapshot", snapshot, snapshotFileNames)
		must(t, snapshot())
		disk.Step("the third snapshot", snapshot, snapshotFileNames, oldSnapshots, ondisk.SyncedBefore("remove snapshots/*/*"))
	})
}

func TestARepairIsOnDiskWhenItEnds(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		m := tracedMember(t, disk)
		for _, name := range []string{identityName, peersName, ackedName} {
			must(t, os.Remove(filepath.Join(disk.Root, name)))
			disk.Settle()
			disk.Step("repairing "+name, m.Integrity().RepairFiles)
		}
		m.snapshot(nil)
		m.Integrity().condemnLog(errSpoilt)
		disk.Settle()
		disk.Step("repairing the log", m.settled(m.Integrity().RepairLog), emptySegmentName, segmentSizeUnsynced,
			ondisk.InOrder("write acked", "fsync acked", "write wal/wal-meta.db", "remove wal/*.wal"))
	})
}

// A start would acknowledge what a killed process has left in the page cache.
func TestAStartSyncsWhatAKilledProcessLeft(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		m := tracedMember(t, disk)
		m.append(100)
		snapshot := filepath.Base(m.snapshot(nil))
		must(t, m.appending(1)())
		disk.Settle()
		disk.Inherit("write acked", "write wal/wal-meta.db", "rename snapshots/"+snapshot)
		for _, path := range m.segments() {
			disk.Inherit("create wal/"+filepath.Base(path), "write wal/"+filepath.Base(path))
		}
		m.stop()
		d, err := Open(disk.Root, self, 1)
		must(t, err)
		m.dir = d
		disk.Step("opening the log", func() (err error) {
			m.State, err = d.Recover(quietDisk(t))
			return err
		})
		disk.Step("the first append", m.appending(1), raiseUnsynced, ondisk.SyncedBefore("write acked"))
		disk.Settle()
		disk.Step("a later append", m.appending(1), raiseUnsynced, ondisk.SyncedBefore("write acked"))

		must(t, os.RemoveAll(filepath.Join(disk.Root, snapshotsName)))
		disk.Settle()
		disk.Step("a start without the snapshots' directory", m.restart)
	})
}

func TestATornWriteIsErasedOnDiskBeforeTheNextAppend(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		m := tracedMember(t, disk)
		must(t, overwrite(m.segments()[0], 2000), m.restart())
		disk.Settle()
		disk.Step("the first append", m.appending(1), raiseUnsynced,
			ondisk.InOrder("write wal/*.wal", "f*sync wal/*.wal", "write wal/*.wal", "f*sync wal/*.wal", "write acked"))
	})
}

func TestTheCopyOfAFullSegmentIsOnDiskBeforeItIsListed(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		setSegmentSize(t, 4096)
		filledSegment(t, disk.Root)
		disk.Settle()
		m := &runningMember{t: t}
		disk.Step("a start", func() error { return m.open(disk.Root) }, ondisk.SyncedBefore("write wal/wal-meta.db"))
		m.stop()
	})
}

// raft-wal syncs a segment's directory only once, even if it has no descriptor for that.
func TestASegmentsNameIsSyncedOnceDescriptorsAreBack(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		starved := func(op func() error) func() error {
			return func() (err error) {
				synctest.Test(t, func(t *testing.T) { err = withoutDescriptors(t, op, func() {}) })
				return err
			}
		}
		files := &logFiles{VFS: systemFiles(), deletions: &deletions{}}
		file, err := files.Create(disk.Root, "segment", 4096)
		must(t, err)
		disk.Step("the first sync", starved(file.Sync))
		must(t, file.Close())
		disk.Settle()
		disk.Step("the deletion", starved(func() error { return files.Delete(disk.Root, "segment") }))
	})
}

func TestAMigrationIsOnDiskBeforeItsCommit(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		setSegmentSize(t, 4096)
		m := &runningMember{t: t}
		disk.Step("the migration", func() (err error) {
			m.dir, m.State, err = OpenStandalone(disk.Root, quietDisk(t), firstEntry)
			return err
		}, lockUnsynced, standaloneRaiseUnsynced,
			// The sync of "." is redundant today: makeDir has synced a new raft/, and the first
			// write of single.json an old one. It keeps the commit independent of both.
			ondisk.InOrder("rename single.json", "rename raft/identity.json", "fsync .", "rename single.json"))
		m.stop()
	})
}

func TestARecoveredStateIsOnDiskBeforeItsChecksum(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		setSegmentSize(t, 4096)
		source, _ := openSource(t)
		disk.Step("the recovery", func() error { return source.WriteRecovered(disk.Root, Recovered{}, writeState, readsBack) },
			lockUnsynced, ondisk.SyncedBefore("create recovered"))

		d, err := Open(disk.Root, self, 1)
		must(t, err)
		d.ID.Formed = true
		disk.Step("the bootstrap", d.Save, ondisk.SyncedBefore("remove recovered"),
			ondisk.Unsynced("remove recovered", "the identity no longer refers to it"))
		must(t, d.Close())
	})
}

func TestAnAdoptionIsOnDiskBeforeItsCommit(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		setSegmentSize(t, 4096)
		source, _ := openSource(t)
		must(t, source.WriteRecovered(disk.Root, Recovered{}, writeState, readsBack))
		must(t, os.Mkdir(filepath.Join(disk.Root, standaloneName), 0o700))
		disk.Settle()
		disk.Inherit("create raft") // as a killed attempt leaves it
		bootstrap := func(id *Identity, st *State, _ io.Reader) error { return firstEntry(id, st) }
		disk.Step("the adoption", func() error { return AdoptRecovered(disk.Root, quietDisk(t), anyTerms, bootstrap) },
			standaloneRaiseUnsynced, ondisk.Unsynced("create raft", "nothing counts on it until the commit"),
			ondisk.InOrder("rename raft/identity.json", "fsync .", "rename single.json", "fsync .", "remove identity.json"))
	})
}

// Such a snapshot may have filled the disk.
func TestUnfinishedSnapshotIsRemovedBeforeTheFirstWrite(t *testing.T) {
	ondisk.Trace(t, func(disk *ondisk.Disk) {
		setSegmentSize(t, 4096)
		member, standalone := filepath.Join(disk.Root, "member"), filepath.Join(disk.Root, "standalone")
		memberDir(t, member, 1)
		migrated(t, standalone)
		for dir, start := range map[string]func() (*Dir, *State, error){
			"member":          func() (*Dir, *State, error) { return startFrom(member, quietDisk(t)) },
			"standalone/raft": func() (*Dir, *State, error) { return OpenStandalone(standalone, smallDisk(t), firstEntry) },
		} {
			unfinished := dir + "/snapshots/1-1-1.tmp"
			must(t, os.Mkdir(filepath.Join(disk.Root, unfinished), 0o700))
			disk.Settle()
			disk.Step("a start in "+dir, func() error { return closed(start()) },
				ondisk.Unsynced("remove "+unfinished, "it only wastes space"),
				ondisk.InOrder("remove "+unfinished, "create "+dir+"/identity.json.new-*"))
		}
	})
}
