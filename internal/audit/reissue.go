package audit

import (
	"cmp"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// A restart replays grants that the audit log already has, and they are skipped. After a data directory was reverted, new grants
// have those tokens too. Their times tell them apart, because a replay repeats the time that the leader gave the grant.

// writtenGrants are the grants in the file that an earlier start wrote last.
type writtenGrants struct {
	grants []writtenGrant // in the order of their tokens
	latest uint64         // the highest of their times
}

type writtenGrant struct{ token, micros uint64 }

func (w *writtenGrants) add(e *Event) {
	at, err := time.Parse(time.RFC3339, e.Time)
	if err != nil { // grants in log format 1 have no time
		return
	}
	micros := uint64(at.UnixMicro())
	w.grants = append(w.grants, writtenGrant{e.Token, micros})
	w.latest = max(w.latest, micros)
}

// reissues reports whether a grant reuses a token of the audit log. A token of an earlier file is judged by its time alone. If a
// leader's clock was fast, that can be wrong, and only repeats lines, which Read merges.
func (w *writtenGrants) reissues(token, micros uint64) bool {
	if len(w.grants) == 0 || micros == 0 {
		return false
	}
	i, found := slices.BinarySearchFunc(w.grants, token, func(g writtenGrant, token uint64) int { return cmp.Compare(g.token, token) })
	if found {
		return w.grants[i].micros != micros
	}
	return i == 0 && micros > w.latest
}

// forkAt starts a new file if a grant reuses a token, so that the grant and all later events are written.
func (l *Log) forkAt(token, micros uint64) {
	l.open()
	if token >= l.seen.position {
		l.written = writtenGrants{} // the replay is over
		return
	}
	if !l.written.reissues(token, micros) {
		return
	}
	l.log.Error("tokens are being issued again: the audit log has an earlier grant of this token or a higher one; "+
		"see RUNBOOK.md, \"Tokens fell or entries were lost\"", "token", token, "highest_token", l.seen.position-1)
	l.fork(token)
}

// fork goes on in a new file at a position that the current one has passed.
func (l *Log) fork(position uint64) {
	l.flush()
	l.sync()
	if l.file != nil {
		_ = l.file.Close() // sync has reported any error
		l.file = nil
	}
	l.seen, l.resumedAt, l.written = resume{position: position}, 0, writtenGrants{}
}

// tokenRun is a range of consecutive tokens. A domain has several if it skips tokens, as a standalone node does at a restart.
type tokenRun struct {
	first, last uint64
	began       time.Time // zero in log format 1
}

// tokenRuns are the grants of one domain, in the order of their tokens.
type tokenRuns []tokenRun

func (r tokenRuns) highest() uint64 {
	if len(r) == 0 {
		return 0
	}
	return r[len(r)-1].last
}

func (r *tokenRuns) add(grant *Event) {
	if n := len(*r); n > 0 && grant.Token == r.highest()+1 {
		(*r)[n-1].last = grant.Token
		return
	}
	began, _ := time.Parse(time.RFC3339, grant.Time)
	*r = append(*r, tokenRun{first: grant.Token, last: grant.Token, began: began})
}

// sequence summarizes the grants of one domain.
type sequence struct {
	domain string
	paths  []string
	runs   tokenRuns
}

// checkSuccession reports a domain whose tokens do not exceed those that another domain in the same directory had granted before: a
// node wrote both, so one replaced the other. A standalone node without a data directory may restart at 1, as with FIRST_TOKEN=1.
func (c *checker) checkSuccession(sequences []sequence) {
	for _, s := range sequences {
		if strings.Contains(s.domain, volatileDomain) {
			continue
		}
		for _, other := range sequences {
			if token, before, fell := s.fallsBelow(other); fell {
				c.fault("tokens fell: %q granted token %d after %q had granted %d; if the two served different databases, pass "+
					"their files separately", s.domain, token, other.domain, before)
			}
		}
	}
}

// volatileDomain is part of the domain of a standalone node without a data directory.
const volatileDomain = " since "

// fallsBelow finds a token of s that does not exceed an earlier one of other. File names tell which domain began first. A domain
// that returns continues its last file, so the order of later runs is known only from their times.
func (s sequence) fallsBelow(other sequence) (token, before uint64, fell bool) {
	otherFirst := other.precedes(s)
	if !otherFirst && !s.precedes(other) {
		return 0, 0, false
	}
	for i, ours := range s.runs {
		for j, theirs := range slices.Backward(other.runs) {
			if theirs.last < ours.first {
				break
			}
			beganFirst := otherFirst && i == 0 && j == 0
			timedEarlier := i+j > 0 && !theirs.began.IsZero() && theirs.began.Before(ours.began)
			if beganFirst || timedEarlier {
				return ours.first, theirs.last, true
			}
		}
	}
	return 0, 0, false
}

// precedes reports whether a directory has files of both sequences, and the first of them belongs to s. Names order files by age.
func (s sequence) precedes(other sequence) bool {
	oldest := s.oldestFiles()
	for dir, theirs := range other.oldestFiles() {
		if ours, shared := oldest[dir]; shared && ours < theirs {
			return true
		}
	}
	return false
}

// oldestFiles maps each directory to the name of the sequence's first file there.
func (s sequence) oldestFiles() map[string]string {
	oldest := map[string]string{}
	for _, path := range slices.Sorted(slices.Values(s.paths)) {
		dir, name := filepath.Split(path)
		if isAuditName(name) && oldest[dir] == "" {
			oldest[dir] = name
		}
	}
	return oldest
}
