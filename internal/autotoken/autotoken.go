// Package autotoken derives a first fencing token from the clock: the Unix time in microseconds.
// docs/RECOVERY.md states the assumptions under which that exceeds every earlier token.
package autotoken

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// Word stands in place of a first token's number.
const Word = "auto"

// maxSkew is how far the clocks of a command and a member may differ.
const maxSkew = time.Minute

// maxLead covers the two blocks of tokens that a node can have reserved.
const maxLead = 2500 * time.Millisecond

// maxRaiseYears is the most by which Raise believes the clock to be ahead of a counter.
const maxRaiseYears = 5

// A clock before earliest was never set. After latest, a float64 would round the tokens.
var (
	earliest = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	latest   = time.UnixMicro(1 << 53)
)

// ErrUnsafe says that a token from the clock might not exceed all earlier ones.
var ErrUnsafe = errors.New("the first token cannot be taken from the clock")

// Is reports whether the value of a flag or setting is Word.
func Is(value string) bool { return strings.EqualFold(strings.TrimSpace(value), Word) }

// At returns the first token for a time, or ErrUnsafe if the time is implausible.
func At(now time.Time) (uint64, error) {
	if now.Before(earliest) || now.After(latest) {
		return 0, unsafef("the clock says %s", format(now))
	}
	return uint64(now.UnixMicro()), nil
}

// Reached reports whether a counter has reached the range of the tokens that At returns.
func Reached(counter uint64) bool { return counter >= uint64(earliest.UnixMicro()) }

// Raise returns the next token of a stored counter that would issue next. One in the range of At
// catches up with the clock, because a newer counter may have been in use meanwhile. Any other stays
// as it is: its tokens may be kept in 32 bits.
//
// If the clock and the counter contradict each other, Raise returns next and the reason. A raise
// cannot be undone, and every later counter from a correct clock would start below it.
func Raise(next uint64, now time.Time) (uint64, error) {
	if !Reached(next) || next > uint64(latest.UnixMicro()) {
		return next, nil
	}
	stored := time.UnixMicro(int64(next))
	first, err := At(now)
	if err != nil || now.Before(stored.Add(-maxSkew)) || now.After(stored.AddDate(maxRaiseYears, 0, 0)) {
		return next, fmt.Errorf("the clock says %s, but the counter stands for %s", format(now), format(stored))
	}
	return max(next, first), nil
}

// Outwait returns when the clock has passed a counter that is at most maxLead ahead of it, and otherwise at once.
// A young counter gets that far ahead by reserving tokens, and its successor from the clock would start below it.
func Outwait(counter uint64) {
	if counter >= uint64(latest.UnixMicro()) {
		return
	}
	lead := time.Until(time.UnixMicro(int64(counter) + 1))
	if lead <= maxLead {
		time.Sleep(lead)
	}
}

// CheckState returns ErrUnsafe if first, a result of At, may be too low for a state with that
// highest token and time of its last entry. The time is zero if it is unknown.
func CheckState(first, highest uint64, lastEntry time.Time) error {
	now := time.UnixMicro(int64(first))
	if now.Before(lastEntry) {
		return unsafef("the clock says %s, but the state's last entry is from %s", format(now), format(lastEntry))
	}
	// If the tokens were ahead of the clock, it is not enough that the clock has just passed them,
	// because they went on rising. This allows for half of its pace.
	var missed uint64
	if !lastEntry.IsZero() {
		missed = uint64(now.Sub(lastEntry).Microseconds()) / 2
	}
	if highest >= first || first-highest <= missed {
		return unsafef("the state has issued token %d, which is not well below the clock's %d", highest, first)
	}
	return nil
}

// CheckClock returns ErrUnsafe unless first, a result of At, agrees with a member's clock.
func CheckClock(first uint64, member string, clock time.Time) error {
	now := time.UnixMicro(int64(first))
	if clock.Sub(now).Abs() > maxSkew {
		return unsafef("the command's clock says %s, and that of %s says %s", format(now), member, format(clock))
	}
	return nil
}

func unsafef(reason string, args ...any) error {
	return fmt.Errorf("%w: %s; correct the clocks, or give a number as docs/RECOVERY.md describes", ErrUnsafe, fmt.Sprintf(reason, args...))
}

func format(t time.Time) string { return t.UTC().Format(time.RFC3339) }
