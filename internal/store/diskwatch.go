package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

// diskWatch is the log and the votes on disk, watched: an operation that fails, or takes too long, is reported as
// Options says. Without that a leader whose disk hangs would go on sending heartbeats, so that nobody else is
// elected, and commit nothing (hashicorp/raft#503).
type diskWatch struct {
	wal   *wal.WAL
	acked *ackedMark
	limit time.Duration // what takes longer has failed
	fail  func(error)
	slow  func() // Options.Slow
	files *logFiles

	integrity *Integrity    // nil: no damage is repaired
	writing   chan struct{} // room for one, who changes the log
	noops     noops

	stalled atomic.Bool // see State.Stalled

	mu      sync.Mutex
	under   map[uint64]int // operations under way, by number, and at how many looks each was
	next    uint64
	entries int // in the log, and about their bytes
	bytes   int

	stop chan struct{}
	done sync.WaitGroup
}

func newDiskWatch(w *wal.WAL, acked *ackedMark, files *logFiles, o Options) *diskWatch {
	d := &diskWatch{
		wal: w, acked: acked, files: files, limit: o.Limit, fail: o.Fail, slow: o.Slow,
		under: map[uint64]int{}, stop: make(chan struct{}), writing: make(chan struct{}, 1),
	}
	d.done.Add(1)
	go d.watch() // until close
	return d
}

func (d *diskWatch) watch() {
	defer d.done.Done()
	tick := time.NewTicker(d.limit / looks)
	defer tick.Stop()
	excused := 0 // looks left until a wait for a descriptor no longer explains a delay
	for {
		select {
		case <-tick.C:
		case <-d.stop:
			return
		}
		excused = max(excused-1, 0)
		if d.files.waiting.Load() > 0 {
			excused = looks + 1
		}
		switch {
		case !d.hangs():
			d.stalled.Store(false)
		case d.slow == nil && excused == 0:
			d.fail(fmt.Errorf("%w for %v", errHangs, d.limit))
		case !d.stalled.Swap(true) && d.slow != nil:
			d.slow()
		}
	}
}

// looks are how often an operation is looked at before it has failed. A clock would also count the time for which the whole process, or
// its machine, has stood still, and the disk would be blamed for it.
const looks = 4

// hangs counts one more look at everything under way, and says whether an operation was there at more of them than looks allows.
func (d *diskWatch) hangs() (some bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	for id := range d.under {
		d.under[id]++
		some = some || d.under[id] > looks
	}
	return some
}

// close ends the watch and closes the log.
func (d *diskWatch) close() error {
	close(d.stop)
	d.done.Wait()
	defer d.files.deletions.wait()
	return errors.Join(d.wal.Close(), d.acked.file.Close())
}

// run does one operation under watch.
func (d *diskWatch) run(op func() error) error {
	d.mu.Lock()
	id := d.next
	d.next++
	d.under[id] = 0
	d.mu.Unlock()
	err := op()
	d.mu.Lock()
	if d.under[id] > looks {
		d.stalled.Store(false) // at once, so that no leader resigns over a stall that has ended
	}
	delete(d.under, id)
	d.mu.Unlock()
	if err != nil {
		err = d.files.explain(err)
		d.fail(err)
	}
	return err
}

func (d *diskWatch) size() (entries, bytes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.entries, d.bytes
}

// IsMonotonic is part of raft.MonotonicLogStore.
func (d *diskWatch) IsMonotonic() bool { return d.wal.IsMonotonic() }

// FirstIndex is part of raft.LogStore.
func (d *diskWatch) FirstIndex() (uint64, error) { return d.wal.FirstIndex() }

// LastIndex is part of raft.LogStore.
func (d *diskWatch) LastIndex() (uint64, error) { return d.wal.LastIndex() }

// GetLog is part of raft.LogStore. A damaged entry that is applied counts as compacted, so that a
// leader sends a snapshot instead. For any other damaged entry, GetLog does not return; see Set.
func (d *diskWatch) GetLog(i uint64, l *raft.Log) error {
	err := d.read(i, l)
	if errors.Is(err, errSpoilt) && d.integrity != nil && i <= d.integrity.applied() {
		d.integrity.condemnLog(err)
		if noop, found := d.noops.get(i); found {
			*l = noop
			return nil
		}
		d.integrity.missedEntry.Store(i)
		return raft.ErrLogNotFound
	}
	if errors.Is(err, errSpoilt) {
		d.fail(err)
		select {} // the node has failed, and the process ends
	}
	return err
}

// read reads one entry and makes sure that it is the one that was written: the library checks the last batch alone.
func (d *diskWatch) read(i uint64, l *raft.Log) (err error) {
	defer func() {
		if p := recover(); p != nil { // its decoder does not expect just any bytes
			err = fmt.Errorf("entry %d: %w: %v", i, errSpoilt, p)
		}
	}()
	err = d.wal.GetLog(i, l)
	// raft-wal can close a deleted segment under a reader. It has published the new segment list by then, so a retry uses that.
	for errors.Is(err, os.ErrClosed) {
		err = d.wal.GetLog(i, l)
	}
	if errors.Is(err, raft.ErrLogNotFound) || errors.Is(err, wal.ErrClosed) {
		return err
	} else if err != nil {
		return fmt.Errorf("entry %d: %w: %w", i, errSpoilt, err)
	}
	if l.Index != i || !bytes.Equal(l.Extensions, seal(l)) {
		return fmt.Errorf("entry %d: %w", i, errSpoilt)
	}
	l.Extensions = nil
	return nil
}

// check reads the whole log once, before it is used, counts its size, and makes sure that it reaches as far as was acknowledged.
func (d *diskWatch) check() error {
	first, err := d.wal.FirstIndex()
	last, err2 := d.wal.LastIndex()
	if err := errors.Join(err, err2); err != nil {
		return err
	}
	if err := d.acked.check(last); err != nil || first == 0 {
		return err
	}
	var l raft.Log
	for i := first; i <= last; i++ {
		if err := d.read(i, &l); err != nil {
			return err
		}
		d.noops.note(&l)
		d.entries++
		d.bytes += entryBytes(&l)
	}
	return nil
}

// overtaken forgets a log that ends before the newest snapshot, as a fall leaves it while a leader's snapshot is installed:
// what comes next would not continue it, and the library refuses that. A snapshot that cannot be read does not count.
func (d *diskWatch) overtaken(snaps raft.SnapshotStore) error {
	list, err := snaps.List()
	first, err1 := d.wal.FirstIndex()
	last, err2 := d.wal.LastIndex()
	if err := errors.Join(err, err1, err2); err != nil || len(list) == 0 || first == 0 || last >= list[0].Index {
		return err
	}
	_, state, err := snaps.Open(list[0].ID)
	if err != nil {
		return nil // an older one may do, with this log
	}
	return errors.Join(state.Close(), d.DeleteRange(first, last))
}

var (
	errHangs  = errors.New("no response")
	errSpoilt = errors.New("the log is corrupt")
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// seal is the checksum of an entry, which stands on disk in place of Raft's extensions, that we do not use.
func seal(l *raft.Log) []byte {
	var head [17]byte
	binary.BigEndian.PutUint64(head[:], l.Index)
	binary.BigEndian.PutUint64(head[8:], l.Term)
	head[16] = byte(l.Type)
	return binary.BigEndian.AppendUint32(nil, crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, l.Data))
}

// StoreLog is part of raft.LogStore.
func (d *diskWatch) StoreLog(l *raft.Log) error { return d.StoreLogs([]*raft.Log{l}) }

// StoreLogs is part of raft.LogStore; it returns when the entries are on disk.
func (d *diskWatch) StoreLogs(ls []*raft.Log) error {
	sealed := make([]*raft.Log, len(ls)) // copies: ls is Raft's
	for i, l := range ls {
		c := *l
		c.Extensions = seal(l)
		sealed[i] = &c
	}
	d.lockWatched()
	defer d.unlockWrites()
	err := d.run(func() error {
		before, _ := d.wal.LastIndex() // if that fails, so does the write
		if err := d.wal.StoreLogs(sealed); err != nil || len(ls) == 0 {
			return err
		}
		if before == 0 { // the files of a log that a snapshot has replaced may still exist
			d.files.deletions.wait()
		}
		return d.files.full.write(func() error { return d.acked.raise(ls[len(ls)-1].Index) })
	})
	if err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.entries += len(ls)
		for _, l := range ls {
			d.bytes += entryBytes(l)
			d.noops.note(l)
		}
	}
	return err
}

// lockWrites keeps others from changing the log.
func (d *diskWatch) lockWrites() (unlock func()) {
	d.writing <- struct{}{}
	return d.unlockWrites
}

func (d *diskWatch) unlockWrites() { <-d.writing }

// lockWatched is lockWrites for Raft. A wait counts as a disk operation, because a check of the files
// may hang on the disk while it holds the lock.
func (d *diskWatch) lockWatched() {
	select {
	case d.writing <- struct{}{}:
	default:
		_ = d.run(func() error {
			d.writing <- struct{}{}
			return nil
		})
	}
}

// settledLastIndex returns the last index once raft-wal has created the segment that follows a sealed
// one, which it does in the background. The caller has locked writes.
func (d *diskWatch) settledLastIndex() (uint64, error) {
	last, err := d.wal.LastIndex()
	if err != nil {
		return 0, err
	}
	return last, d.wal.DeleteRange(last+1, last+1) // it waits, and deletes nothing
}

// DeleteRange is part of raft.LogStore.
func (d *diskWatch) DeleteRange(lo, hi uint64) error {
	d.lockWatched()
	defer d.unlockWrites()
	return d.deleteRange(lo, hi)
}

func (d *diskWatch) deleteRange(lo, hi uint64) error {
	err := d.run(func() error {
		first, err := d.wal.FirstIndex()
		last, err2 := d.wal.LastIndex()
		if err := errors.Join(err, err2); err != nil {
			return err
		}
		if last == 0 { // raft-wal would forget where the log had ended, which checkEmptyLog needs
			return nil
		}
		if hi >= last { // else a snapshot has made them needless
			var keep uint64 // the last entry that stays; 0: none does
			if lo > first {
				keep = lo - 1
			}
			if keep == 0 && d.integrity != nil {
				d.integrity.snapshots.removeOlder()
			}
			if err := d.acked.lower(keep); err != nil {
				return err
			}
		}
		d.noops.forget(lo, hi)
		return d.wal.DeleteRange(lo, hi)
	})
	if err == nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		if gone := min(int(hi-lo+1), d.entries); d.entries > 0 {
			d.bytes -= int(int64(d.bytes) * int64(gone) / int64(d.entries))
			d.entries -= gone
		}
	}
	return err
}

// Get is part of raft.StableStore.
func (d *diskWatch) Get(key []byte) ([]byte, error) { return d.wal.Get(key) }

// GetUint64 is part of raft.StableStore.
func (d *diskWatch) GetUint64(key []byte) (uint64, error) { return d.wal.GetUint64(key) }

// Set is part of raft.StableStore. It does not return an error: Raft would panic, where the node can end in order.
func (d *diskWatch) Set(key, value []byte) error {
	if d.run(func() error { return d.wal.Set(key, value) }) != nil {
		select {} // the node has failed, and the process ends
	}
	return nil
}

// SetUint64 is part of raft.StableStore; see Set.
func (d *diskWatch) SetUint64(key []byte, value uint64) error {
	if d.run(func() error { return d.wal.SetUint64(key, value) }) != nil {
		select {} // the node has failed, and the process ends
	}
	return nil
}
