package audit

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/internal/durable"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

const (
	// maxWaitingBytes is how much may wait for the disk: some 300,000 events. What comes beyond it is missing.
	maxWaitingBytes = 32 << 20
	// waitingBlockBytes of it are kept together. A block is never copied to make it larger: whoever has the turn would wait for that.
	waitingBlockBytes = 256 << 10
	maxFileBytes      = 64 << 20 // then the next file begins
	writePeriod       = 100 * time.Millisecond
	syncPeriod        = time.Second
	// complainPeriod is between two lines in the server's log about a disk that fails.
	complainPeriod = time.Minute
	nameLayout     = "audit-20060102T150405.000000.jsonl" // of a file, by the time at which it was begun
)

type block [waitingBlockBytes]byte

// blocks are those that were written, to be filled again.
var blocks = sync.Pool{New: func() any { return new(block) }}

// Stats are what a Log has counted since it was opened.
type Stats struct {
	Lines uint64 // written
	Gaps  uint64 // places where something is missing
	// DroppedWaiterEvents found their own buffer full. They leave no gap among the tokens.
	DroppedWaiterEvents uint64
	// Behind is how long the oldest event that is not written has waited, or for how long nothing could be written; more than seconds
	// means that the disk is slow or full.
	Behind time.Duration
}

// Log writes an audit to a directory. It is a locktable.Witness, whose methods never wait.
type Log struct {
	dir    string
	keep   time.Duration // how long files are kept after their last event; 0: for ever
	domain func() string
	log    *slog.Logger
	room   int // bytes that wait at most

	mu      sync.Mutex // held for the time of a copy, never while the disk is busy
	full    [][]byte   // blocks of events that wait, as append writes them
	waiting []byte     // the last block; empty: nothing waits
	oldest  time.Time  // when the first event that waits came
	taken   time.Time  // when the first of those came that are being written; zero: none are
	lostAt  uint64     // position from which on events found no room; 0: all did
	lostTo  uint64     // position up to which they did not
	failing time.Time  // since when nothing can be written; zero: it can
	waiters waiterBuffer

	quit  chan struct{}      // closed by Close
	ended chan struct{}      // closed when all is written after that
	syncs chan chan struct{} // requests of Sync, each closed when it is done

	lines, gaps, dropped atomic.Uint64

	limit   sizeLimit
	reserve atomic.Pointer[reserve] // nil: none

	// The writer's:
	file    *os.File
	begun   time.Time // when the file was begun, or that was last tried; zero: unknown
	size    int64
	maxSize int64 // of the file, in bytes; tests lower it
	dirty   bool
	dirtyAt uint64 // position of the first line that is not synced; 0: unknown
	newName bool   // the file's name is not synced
	out     line
	told    time.Time // when the server's log was last told of a disk that fails
	missing uint64    // position from which on events could not be written; 0: none
	seen    resume
	alone   bool      // Restarted was called
	cleaned time.Time // when it was last looked for old files

	resumedAt uint64 // the position that an earlier start had reached
	written   writtenGrants
}

// Open begins to write to dir, which is made if need be. domain says what the tokens belong to; it is asked when the first event
// comes. An earlier audit of the same domain in dir goes on: events that it has are not written again. Files are deleted when
// their last event is older than keep, 0: never. The error is that of a directory in which nothing can be written.
func Open(dir string, keep time.Duration, domain func() string, log *slog.Logger) (*Log, error) {
	if err := durable.MakeDir(dir, 0o700); err != nil {
		return nil, fmt.Errorf("AUDIT_DIR: %w", err)
	}
	if err := tryWriting(dir); err != nil {
		return nil, fmt.Errorf("AUDIT_DIR: %w", err)
	}
	l := &Log{dir: dir, keep: keep, domain: domain, log: log, room: maxWaitingBytes, quit: make(chan struct{}), ended: make(chan struct{})}
	l.syncs = make(chan chan struct{})
	l.waiters.room = maxWaiterBytes
	go l.run() // until Close
	return l, nil
}

// tryWriting accepts a full disk, which only causes a gap.
func tryWriting(dir string) error {
	trial, err := os.CreateTemp(dir, ".try")
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		return nil
	}
	if err != nil {
		return err
	}
	return errors.Join(trial.Close(), os.Remove(trial.Name()))
}

// Close writes what waits, until ctx ends: a disk that hangs holds no shutdown up.
func (l *Log) Close(ctx context.Context) error {
	close(l.quit)
	select {
	case <-l.ended:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("AUDIT_DIR: the last events were not written before shutdown: %w", ctx.Err())
	}
}

// Sync returns once every earlier event is on disk or counted as a gap. It returns ctx's error if that ends first.
func (l *Log) Sync(ctx context.Context) error {
	synced := make(chan struct{})
	select {
	case l.syncs <- synced:
	case <-l.ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case <-synced:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Backlogged reports whether unwritten events fill a quarter of the buffer. A caller that can afford to wait then calls Sync,
// so that no event is dropped.
func (l *Log) Backlogged() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.full)*waitingBlockBytes >= l.room/4
}

// Stats may be called by any goroutine.
func (l *Log) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := Stats{Lines: l.lines.Load(), Gaps: l.gaps.Load(), DroppedWaiterEvents: l.dropped.Load()}
	for _, since := range []time.Time{l.failing, l.taken, l.oldest} { // the first that is set is the oldest
		if !since.IsZero() {
			s.Behind = time.Since(since)
			break
		}
	}
	return s
}

// What waits for the writer: a kind, then what belongs to it.
const (
	aGrant = iota
	anEnd
	aRestore
	aRestart
	aLoss
	aSemaphore
	aWaiter
	aDrop
	aResume
	aSkip
)

// add makes room for one event at a position, or notes that there is none; after is the position that the next event may have. mu is
// held until the caller is done.
func (l *Log) add(position, after uint64, most int) bool {
	l.mu.Lock()
	if len(l.waiting) == 0 {
		l.oldest = time.Now()
	}
	if len(l.full)*waitingBlockBytes+len(l.waiting)-l.waiters.used+most > l.room {
		if l.lostAt == 0 {
			l.lostAt = position
		}
		l.lostTo = after
		return false
	}
	l.grow(most)
	l.admitLoss()
	return true
}

// grow makes room in the last block for an event and a loss before it; mu is held.
func (l *Log) grow(most int) {
	if cap(l.waiting)-len(l.waiting) < lossBytes+most {
		if len(l.waiting) > 0 {
			l.full = append(l.full, l.waiting)
		}
		l.waiting = blocks.Get().(*block)[:0]
	}
}

// admitLoss puts what found no room behind the events that did; mu is held.
func (l *Log) admitLoss() {
	if l.lostAt != 0 {
		l.waiting = appendNumbers(append(l.waiting, aLoss), l.lostAt, l.lostTo)
		l.lostAt = 0
	}
}

// appendNumbers writes numbers in full: whoever has the turn waits for it, and to make them short takes longer.
func appendNumbers(b []byte, list ...uint64) []byte {
	for _, v := range list {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	return b
}

func appendText[T ~[]byte | ~string](b []byte, text T) []byte {
	return append(appendNumbers(b, uint64(len(text))), text...)
}

const (
	headBytes = 88 // above what an event takes besides its texts
	lossBytes = 17 // what a loss before it takes
)

// Granted is locktable.Witness's.
func (l *Log) Granted(g *locktable.GrantEvent) {
	defer l.mu.Unlock()
	if l.add(uint64(g.Token), uint64(g.Token)+1, headBytes+len(g.Keys)+len(g.Client)+len(g.ID)) {
		b := appendNumbers(append(l.waiting, aGrant), uint64(g.Token), g.Micros, uint64(g.Waited), g.Serial, uint64(g.Replaces))
		b = appendAbsence(b, g.Absence)
		l.waiting = appendText(appendText(appendText(b, g.Keys), g.Client), g.ID)
	}
}

// Ended is locktable.Witness's.
func (l *Log) Ended(e *locktable.EndEvent) {
	defer l.mu.Unlock()
	if l.add(uint64(e.Next), uint64(e.Next), headBytes+len(e.Keys)+len(e.Client)+len(e.Note)+len(e.ID)) {
		b := append(l.waiting, anEnd, byte(e.Why), byte(e.Ended))
		b = appendNumbers(b, uint64(e.Token), uint64(e.Next), e.Micros, uint64(e.Held), e.Serial)
		b = appendText(appendText(b, e.Keys), e.Client)
		l.waiting = appendText(appendText(b, e.Note), e.ID)
	}
}

// Restored is locktable.Witness's.
func (l *Log) Restored(next locktable.Token) {
	defer l.mu.Unlock()
	if l.add(uint64(next), uint64(next), headBytes) {
		l.waiting = appendNumbers(append(l.waiting, aRestore), uint64(next))
	}
}

// Restarted says that a node alone begins, and has forgotten who held what; next is the first token that it may issue.
func (l *Log) Restarted(next locktable.Token) {
	defer l.mu.Unlock()
	if l.add(uint64(next), uint64(next), headBytes) {
		l.waiting = appendNumbers(append(l.waiting, aRestart), uint64(next))
	}
}

func (l *Log) run() {
	defer close(l.ended)
	write, sync := time.NewTicker(writePeriod), time.NewTicker(syncPeriod)
	defer write.Stop()
	defer sync.Stop()
	for {
		select {
		case <-write.C:
			l.write()
		case <-sync.C:
			l.sync()
		case synced := <-l.syncs:
			l.write()
			l.sync()
			close(synced)
		case <-l.quit:
			l.write()
			l.stop()
			l.sync()
			if l.file != nil {
				_ = l.file.Close() // what it had to say, sync has said
			}
			return
		}
	}
}

// take takes what waits, block by block.
func (l *Log) take() (events [][]byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.admitLoss() // there may be no further event that would
	l.resetWaiters()
	events = append(l.full, l.waiting)
	l.full, l.waiting, l.taken, l.oldest = nil, nil, l.oldest, time.Time{}
	return events
}

// done has a block that was taken filled again.
func done(events []byte) {
	if cap(events) == waitingBlockBytes { // else it is a loss alone
		blocks.Put((*block)(events[:waitingBlockBytes]))
	}
}

// write writes what waits, as lines.
func (l *Log) write() {
	taken := l.take()
	defer func() {
		l.mu.Lock()
		l.taken = time.Time{}
		l.mu.Unlock()
	}()
	for _, events := range taken {
		for in := (reader{events}); len(in.b) > 0; {
			if len(l.out.b) > 1<<20 {
				l.flush()
			}
			l.event(&in)
		}
		done(events)
	}
	l.flush()
	l.clean()
	l.trim()
}
