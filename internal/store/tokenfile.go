package store

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"math"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

const (
	singleName = storelayout.Single
	// tokenBlock is how many tokens are reserved at a time: at a million grants a second one fsync a second. What is
	// reserved and not issued is skipped by a restart.
	tokenBlock = 1 << 20
)

// Versions of single.json.
const (
	tokensVersion = 1 // the file holds all durable state
	logVersion    = 2 // the state is in the log; see OpenStandalone
)

// TokenFile is what a single node with a data directory must not forget: which tokens it may have issued, and how
// long its leases may still run (GUARANTEES.md). One goroutine uses it at a time. Reserve and Longest wait for the disk now and
// then.
type TokenFile struct {
	dir  string
	lock *dirLock
	now  singleFile
	// known is the directory as this start has found it.
	known knownDir
	// repairErr is why the last repair has failed, or nil.
	repairErr error
	// found, first and grace are what this start found.
	found uint64
	first uint64
	grace time.Duration
}

type singleFile struct {
	Version  int           `json:"version"`
	Starts   uint64        `json:"starts"`
	Reserved uint64        `json:"reserved"` // the highest token that may have been issued
	Longest  time.Duration `json:"longest_lease_ns"`
	Name     string        `json:"name,omitempty"` // what the tokens are known by
	// Sequence identifies the token sequence. Older releases drop the field; a new identity after that is safe.
	Sequence peers.ClusterID `json:"sequence"`
	// Checksum is 0 in a file that a release before 1.19.0 has written, also after a rollback.
	Checksum uint32 `json:"crc32,omitempty"`
}

// withChecksum returns f as it is written. The checksum covers the values that prevent a repeated
// token and a second holder.
func (f singleFile) withChecksum() singleFile {
	f.Checksum = crc32.ChecksumIEEE(fmt.Appendf(nil, "%d %d %d", f.Version, f.Reserved, f.Longest.Nanoseconds()))
	return f
}

func (f singleFile) failsChecksum() bool { return f.Checksum != 0 && f != f.withChecksum() }

// OpenTokenFile locks the directory, counts the start and reserves the first block, on disk. first is the setting
// FIRST_TOKEN, which counts where it is higher than what is stored.
func OpenTokenFile(dir string, first uint64) (*TokenFile, error) {
	lock, err := lockDir(dir)
	if err != nil {
		return nil, err
	}
	t := &TokenFile{dir: dir, lock: lock, known: noteDir(dir)}
	if err := t.open(max(first, 1)); err != nil {
		lock.Close()
		return nil, err
	}
	return t, nil
}

func (t *TokenFile) open(first uint64) error {
	if err := t.read(); err != nil {
		return err
	}
	t.countStart(first)
	if err := t.reserve(t.first); err != nil {
		return err
	}
	return markLock(t.lock.file, standaloneMark)
}

// countStart derives this start's first token and grace period from what was read.
func (t *TokenFile) countStart(first uint64) {
	t.now.Starts++
	if t.now.Sequence == (peers.ClusterID{}) {
		t.now.Sequence = peers.NewClusterID()
	}
	t.found = t.now.Reserved
	t.first = max(first, t.now.Reserved+1)
	if t.now.Reserved == math.MaxUint64 {
		t.first = math.MaxUint64 // spent; the table says so to every acquire
	}
	// Clocks may differ by 500 ppm each.
	t.grace = t.now.Longest + min(t.now.Longest/1000, math.MaxInt64-t.now.Longest)
}

// read takes what earlier starts have left.
func (t *TokenFile) read() error {
	err := t.readAnyVersion()
	if err == nil && t.now.Version == logVersion {
		return &DirError{t.dir, errNeedsPersistAll}
	}
	return err
}

func (t *TokenFile) readAnyVersion() error {
	if recoveredAt(t.dir) != nil {
		return &DirError{t.dir, errRecoveredState}
	}
	wasMember := !exists(t.dir, singleName) && hasMemberTraces(t.dir) && !hasStandaloneTraces(t.dir)
	if exists(t.dir, identityName) || wasMember {
		return &DirError{t.dir, errClusterDir}
	}
	err := readJSON(t.dir, singleName, &t.now)
	switch {
	case t.now.Version > logVersion: // also where that version has other fields, which is an error too
		return &DirError{t.dir, fmt.Errorf("%s: %w", singleName, errNewerVersion)}
	case errors.Is(err, fs.ErrNotExist) && !hasStandaloneTraces(t.dir):
		t.now = singleFile{Version: tokensVersion}
	case err != nil:
		return &DirError{t.dir, err}
	case t.now.Version < tokensVersion || t.now.Starts == 0 || t.now.Longest < 0:
		return &DirError{t.dir, fmt.Errorf("%s: %w", singleName, errMalformed)}
	case t.now.failsChecksum():
		return &DirError{t.dir, fmt.Errorf("%s: %w: its checksum does not match", singleName, errMalformed)}
	}
	return nil
}

// Found is the highest token that earlier starts may have issued, or 0 in a new directory.
func (t *TokenFile) Found() uint64 { return t.found }

// First is the first token that this start may issue.
func (t *TokenFile) First() uint64 { return t.first }

// Grace is how long this start must wait before its first grant: as long as a lease of an earlier start may still run.
func (t *TokenFile) Grace() time.Duration { return t.grace }

// Kept is what is on disk: no later start issues a token up to this one, and it waits at least as long as this lease.
func (t *TokenFile) Kept() (token uint64, lease time.Duration) { return t.now.Reserved, t.now.Longest }

// Name is what the tokens of this directory are known by: this name, unless an earlier start has given one.
func (t *TokenFile) Name(name string) (string, error) {
	if t.now.Name == "" {
		next := t.now
		next.Name = name
		if err := t.write(next); err != nil {
			return "", err
		}
	}
	return t.now.Name, nil
}

// Reserve makes sure, before it returns nil, that no later start issues a token up to and including this one.
func (t *TokenFile) Reserve(token uint64) error {
	if token <= t.now.Reserved {
		return nil
	}
	return t.reserve(token)
}

func (t *TokenFile) reserve(token uint64) error {
	next := t.now
	next.Reserved = max(t.now.Reserved, token+min(tokenBlock, math.MaxUint64-token))
	return t.write(next)
}

// Above steppedLease the longest lease is kept longer than it is, by one part in leaseSteps. Then leases that grow second by second wait
// for the disk some hundred times, and not tens of thousands of times. There are too few shorter ones to matter.
const (
	steppedLease = 256 * time.Second
	leaseSteps   = 64
)

// Longest makes sure, before it returns nil, that the next start waits at least this lease: that long, or a little longer above
// steppedLease.
func (t *TokenFile) Longest(lease time.Duration) error {
	if lease <= t.now.Longest {
		return nil
	}
	next := t.now
	next.Longest = lease
	if lease > steppedLease {
		next.Longest += min(lease/leaseSteps, math.MaxInt64-lease)
	}
	return t.write(next)
}

// Shorten lowers the next start's grace period to left. The caller guarantees that no lease runs longer than that from now,
// and calls Longest again before it grants a longer one.
// It writes nothing while Repair would find damage. After an error for which IsFull holds, Kept says what is safe to assume.
func (t *TokenFile) Shorten(left time.Duration) error {
	if _, damage := t.verify(); damage != nil && !outOfDescriptors(damage) {
		return nil
	}
	next := t.now
	next.Longest = min(next.Longest, max(left, 0))
	err := t.write(next)
	if !outOfSpace(err) {
		return err
	}
	if _, damage := t.verify(); damage != nil { // the write may have replaced the file before it failed
		t.now = next.withChecksum()
	}
	return err
}

// Sequence identifies the directory's token sequence. It is random, and stable across restarts.
func (t *TokenFile) Sequence() [16]byte { return t.now.Sequence }

func (t *TokenFile) write(next singleFile) error {
	if err := withDescriptors(t.checkOverwrite); err != nil {
		return fmt.Errorf("DATA_DIR: %w", err)
	}
	next = next.withChecksum()
	if err := writeJSON(t.dir, singleName, next); err != nil {
		return cannotWrite(t.dir, err)
	}
	t.now = next
	return nil
}

// Close gives the directory free.
func (t *TokenFile) Close() error { return t.lock.Close() }
