package audit

import (
	"os"
	"slices"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// A standalone node raises its counter at a start. Tokens then rise even on an outdated data
// directory, so the log itself has to show that holders were forgotten.

const (
	// skippedNote marks a gap that lacks no event.
	skippedNote  = "skipped"
	revertedNote = "the data directory is older than the audit log"
)

// isSkip reports whether e says that no token from From up to Next was granted.
func (e *Event) isSkip() bool { return e.Event == Gap && e.Note == skippedNote }

// lacksEvents reports whether e is a gap in which events may be missing.
func (e *Event) lacksEvents() bool { return e.Event == Gap && !e.isSkip() }

// Resumes says that a standalone node starts with a stored counter, which would issue found next, and
// will issue first instead. It follows any replay, and precedes Restarted or Skipped. If the log has
// later events, the node logs an error, and verification fails.
func (l *Log) Resumes(found, first locktable.Token) { l.addCounter(aResume, found, first) }

// Skipped says that an entry of a standalone node's log has raised the counter from from to next.
func (l *Log) Skipped(from, next locktable.Token) { l.addCounter(aSkip, from, next) }

func (l *Log) addCounter(kind byte, from, next locktable.Token) {
	defer l.mu.Unlock() // locked by add
	fits := l.add(uint64(from), uint64(next), headBytes)
	if fits {
		l.waiting = appendNumbers(append(l.waiting, kind), uint64(from), uint64(next))
	}
}

func (l *Log) writeResume(in *reader) {
	found, first := in.number(), in.number()
	l.open()
	reached := l.seen.position
	if found >= reached && first > found {
		// Verification sees for itself if the tokens stay below those of another domain.
		if other := l.otherDomainsPosition(); other <= first {
			reached = other
		}
	}
	if found < reached {
		l.writeReverted(found, first, reached)
	}
}

// otherDomainsPosition returns how far the newest file besides the current one has come, or 0 if that is of this domain.
func (l *Log) otherDomainsPosition() uint64 {
	for _, path := range slices.Backward(filesByAge(l.dir)) {
		if l.file != nil && path == l.file.Name() {
			continue
		}
		first, err := firstEvent(path)
		if err != nil || first.Domain == l.domain() {
			return 0
		}
		return lastPosition(path)
	}
	return 0
}

// lastPosition returns 0 for a file that cannot be read.
func lastPosition(path string) uint64 {
	file, err := os.Open(path)
	if err != nil {
		return 0
	}
	defer func() { _ = file.Close() }()
	seen, _, _, err := replay(newScanner(file), &writtenGrants{})
	if err != nil {
		return 0
	}
	return seen.position
}

func (l *Log) writeSkip(in *reader) {
	from, next := in.number(), in.number()
	l.open()
	switch reached := l.seen.position; {
	case next <= reached: // a replay
	case from < reached: // the start that wrote this entry was killed before its writeResume
		l.writeReverted(from, next, reached)
	default:
		l.writeJump(Gap, from, next, skippedNote)
	}
}

// writeReverted records a counter at found, although the log had reached a higher position.
func (l *Log) writeReverted(found, first, reached uint64) {
	l.log.Error(revertedNote+", so later holders are forgotten; see RUNBOOK.md, \"Tokens fell or entries were lost\"",
		"stored_token", found-1, "highest_token", reached-1, "next_token", first)
	if first < l.seen.position {
		l.fork(first)
	}
	l.writeJump(Reverted, found, first, revertedNote)
	l.seen.reverted = true
}

func (l *Log) writeJump(event string, from, next uint64, note string) {
	l.out.begin(event, 0)
	l.out.number("from", from)
	l.out.number("next", next)
	l.out.text("note", []byte(note))
	l.out.end()
	l.seen = resume{position: next}
}

// checkReverted keeps the holders, so that later faults name the keys that were granted again.
func (c *checker) checkReverted(e *Event) {
	c.fault("a node has started from an outdated data directory, and forgotten the grants between tokens %d and %d", e.From, e.Next)
	c.last, c.seq = e.Next-1, 0
	clear(c.tokenOf)
}
