package codes

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"sync/atomic"

	"github.com/ticketing-go/ticketing/internal/input"
)

// ErrChanging means that a file was written to while it was read.
var ErrChanging = errors.New("the file changed while it was read; replace it by renaming")

// List is the codes of a file that may be replaced while it is in use. It takes 8 bytes per code.
//
// Has and Len never wait, and may be called at any time. Calls of Load must not overlap.
type List struct {
	Path      string
	Semaphore string
	// MayBeEmpty accepts a file without codes. Otherwise that counts as broken, since a failed export would ban everyone.
	MayBeEmpty bool

	ids     atomic.Pointer[[]uint64] // sorted; nil before the first successful Load
	seen    os.FileInfo              // the version of the file that was last read to a verdict
	broken  error                    // that verdict
	heading string                   // see reader.formerHeading
}

// Has reports whether the list has the code with this ID.
func (l *List) Has(id uint64) bool {
	_, found := slices.BinarySearch(l.current(), id)
	return found
}

// Len returns the number of distinct codes.
func (l *List) Len() int { return len(l.current()) }

func (l *List) current() []uint64 {
	if ids := l.ids.Load(); ids != nil {
		return *ids
	}
	return nil
}

// Load reads the file unless it is the same as last time, and reports whether it has replaced the codes. As long as the file is
// broken, Load returns an error and the previous codes stay in force.
func (l *List) Load() (replaced bool, warnings []string, err error) { return l.load(l.read) }

func (l *List) load(read func() ([]uint64, []string, error)) (replaced bool, warnings []string, err error) {
	before, err := os.Stat(l.Path)
	if err != nil {
		return false, nil, input.HideSecretPath(err)
	}
	if l.seen != nil && isSameVersion(l.seen, before) {
		return false, nil, l.broken
	}
	ids, warnings, err := read()
	if after, statErr := os.Stat(l.Path); statErr != nil || !isSameVersion(before, after) {
		return false, nil, fmt.Errorf("%s: %w", l.Path, ErrChanging)
	}
	if _, isVerdict := errors.AsType[*input.Error](err); isVerdict || err == nil { // a failure to read may pass
		l.seen, l.broken = before, err
	}
	if err != nil {
		return false, nil, err
	}
	l.ids.Store(&ids)
	return true, warnings, nil
}

func isSameVersion(a, b os.FileInfo) bool {
	return os.SameFile(a, b) && a.Size() == b.Size() && a.ModTime().Equal(b.ModTime())
}

func (l *List) read() (ids []uint64, warnings []string, err error) {
	ids = make([]uint64, 0, l.Len())
	reader := &reader{path: l.Path, formerHeading: l.heading}
	reader.add = func(code string) { ids = append(ids, idOf(l.Semaphore, code)) }
	if err := reader.readFile(); err != nil {
		return nil, nil, err
	}
	// A lone line of text may be a code that is too short. Later it is what remains when the last code is revoked.
	isFirstLoad := l.ids.Load() == nil
	switch {
	case len(ids) > 0:
	case len(reader.titles) > 0 && isFirstLoad:
		return nil, nil, reader.fail(reader.titles[0], notACode)
	case !l.MayBeEmpty:
		return nil, nil, reader.fail(0, noCodes)
	}

	l.heading = reader.heading()
	warnings = reader.warnings()
	slices.Sort(ids)
	distinct := slices.Compact(ids)
	if repeats := len(ids) - len(distinct); repeats > 0 {
		warnings = append(warnings, fmt.Sprintf("rows that repeat a code, and so share its place: %d", repeats))
	}
	return distinct, warnings, nil
}
