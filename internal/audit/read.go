package audit

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"reflect"
	"slices"
)

// Filter says which events are wanted: those that match an item of each list that is not empty.
type Filter struct {
	Keys, Clients []string
	Tokens        []uint64
	IDs           []string // of reservations
}

// Wants says whether an event is one of them.
func (f *Filter) Wants(e *Event) bool {
	return admits(f.IDs, e.ID) && admits(f.Keys, e.names()...) && admits(f.Clients, e.Client) && admits(f.Tokens, e.Token)
}

// admits reports whether wanted is empty, or has one of the values.
func admits[T comparable](wanted []T, values ...T) bool {
	return len(wanted) == 0 || slices.ContainsFunc(values, func(v T) bool { return slices.Contains(wanted, v) })
}

// Report is what Read has found.
type Report struct {
	Files        int // that were read
	Grants, Ends int
	// Faults are what must never be: a token twice or not at all, two holders of a key, two members that say different things.
	// maxFaults at most are kept.
	Faults []string
	// Unproven are what no file has: stretches in which nobody wrote, in the words for a person.
	Unproven []string
	// Truncated names each file that is empty or ends in the middle of an event.
	Truncated []string
	// MissingWaiterEvents counts the Waiter and Promote events that no file has. The proof about tokens does not need them.
	MissingWaiterEvents uint64
	// BeginsAt has the first token of each sequence whose files continue an earlier file that was not read. That is no
	// fault, because old files may have expired.
	BeginsAt []uint64
}

const maxFaults = 100

// Read merges audit files of any members, in any order, and checks all of them: every token once, no two holders of a key at
// once. each gets the events that are wanted, in the order of the log, each once however many files have it; its error ends
// Read. Files are read in passing: memory grows with the keys that are held at a time, not with the files. A file that is not
// there any more is left out: its node has deleted it, since it was too old.
func Read(paths []string, want Filter, each func(*Event) error) (Report, error) {
	byDomain := map[string][]string{}
	beginsAt := map[string]uint64{} // 0 if a file continues no other
	var domains, empty []string
	for _, path := range paths {
		first, err := firstEvent(path)
		switch {
		case errors.Is(err, io.EOF):
			empty = append(empty, path+": the file contains no complete event")
			continue // it is just being begun, or a crash has left nothing of it
		case errors.Is(err, fs.ErrNotExist):
			continue
		case err != nil:
			return Report{}, err
		}
		if byDomain[first.Domain] == nil {
			domains = append(domains, first.Domain)
			beginsAt[first.Domain] = first.Next
		}
		beginsAt[first.Domain] = min(beginsAt[first.Domain], first.Next)
		byDomain[first.Domain] = append(byDomain[first.Domain], path)
	}
	c := checker{Report: Report{Truncated: empty}, want: want, each: each, told: map[subject]teller{}}
	var sequences []sequence
	for _, d := range domains {
		if err := c.domain(byDomain[d]); err != nil {
			return c.Report, err
		}
		if beginsAt[d] > 1 {
			c.BeginsAt = append(c.BeginsAt, beginsAt[d])
		}
		sequences = append(sequences, sequence{domain: d, paths: byDomain[d], runs: c.runs})
	}
	c.checkSuccession(sequences)
	return c.Report, nil
}

// source is one file, with the next event that it has.
type source struct {
	path   string
	file   *os.File
	in     *scanner
	domain string
	next   Event
	text   string // the line of next
	done   bool
}

func open(path string) (*source, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	s := &source{path: path, file: file, in: newScanner(file)}
	return s, s.advance()
}

func (s *source) advance() error {
	for begun := false; ; {
		e, err := s.in.next()
		switch {
		case errors.Is(err, io.EOF):
			s.done = true
			return nil
		case err != nil:
			return err
		case e.Event == Begin && (s.domain == "" || s.domain == e.Domain):
			s.domain, begun = e.Domain, true
		case e.Event == Begin, begun && e.position() < s.next.position():
			return s.in.line.Errorf("concatenated audit files that do not continue each other; pass them separately")
		case e.Event != Stop:
			s.next, s.text = e, s.in.line.Text
			return nil
		}
	}
}

// sameEvent reports whether two valid lines differ at most in formatting, and in what they know of a waiter's absence.
func sameEvent(a, b string) bool {
	if a == b {
		return true
	}
	var x, y Event
	return json.Unmarshal([]byte(a), &x) == nil && json.Unmarshal([]byte(b), &y) == nil && reflect.DeepEqual(x.withoutAbsence(), y.withoutAbsence())
}

// span is a stretch of places, both ends included.
type span struct {
	from, to uint64
	afterGap bool // a file that stops among the ends before from does not close that gap
}

// covered finds the stretches that a file tells all of.
func covered(path string) (list []span, err error) {
	first, err := firstEvent(path)
	if err != nil {
		return nil, err
	}
	s, err := open(path)
	if err != nil {
		return nil, err
	}
	defer s.file.Close()
	if first.Next > 0 {
		list = []span{{from: 2 * first.Next, to: 2 * first.Next}}
	}
	for ; !s.done && err == nil; err = s.advance() {
		at := s.next.place()
		switch n := len(list) - 1; {
		case s.next.lacksEvents():
			if n >= 0 {
				list[n].to = min(list[n].to, 2*s.next.From-1)
			}
			list = append(list, span{from: at + 1, to: at + 1, afterGap: true})
		case n < 0: // the file may begin amid the ends at this position
			list = append(list, span{from: at | 1, to: at | 1})
		default:
			list[n].to = max(at, list[n].to)
		}
	}
	return list, err
}

// holder is who has a key.
type holder struct {
	token uint64
	keys  []string
}

type checker struct {
	Report
	want Filter
	each func(*Event) error

	spans []span // what the files tell of together, in order
	held  map[string]holder
	last  uint64 // token granted last
	seq   uint64 // of the last semaphore change

	runs tokenRuns // of the domain's grants

	tokenOf map[uint64]uint64 // the token that a reservation holds, by serial
	waiters waiterSequence

	events []Event // of the present position
	rivals []Event // of the present position, that contradict one of events
	told   map[subject]teller
}

// subject is what a line is about.
type subject struct {
	token uint64
	grant bool
	seq   uint64
}

// teller is what a line says, and the file that said so last.
type teller struct {
	text string
	by   *source
}

func (c *checker) fault(format string, args ...any) {
	if len(c.Faults) < maxFaults {
		c.Faults = append(c.Faults, fmt.Sprintf(format, args...))
	}
}

// covers says whether the files tell all that happened between two places.
func (c *checker) covers(from, to uint64) bool {
	return slices.ContainsFunc(c.spans, func(s span) bool { return s.from <= from && to <= s.to })
}

// join puts stretches together that overlap or touch.
func join(list []span) (joined []span) {
	slices.SortFunc(list, func(a, b span) int { return cmp.Compare(a.from, b.from) })
	for _, s := range list {
		if n := len(joined) - 1; n >= 0 && (s.from <= joined[n].to || (s.from == joined[n].to+1 && !s.afterGap)) {
			joined[n].to = max(joined[n].to, s.to)
			continue
		}
		joined = append(joined, s)
	}
	return joined
}

func (c *checker) domain(paths []string) error {
	c.spans, c.held, c.last, c.seq = nil, map[string]holder{}, 0, 0
	c.runs, c.tokenOf = nil, map[uint64]uint64{}
	var sources []*source
	defer func() {
		for _, s := range sources {
			s.file.Close()
		}
	}()
	for _, path := range paths {
		spans, err := covered(path)
		if err == nil {
			var s *source
			if s, err = open(path); s != nil {
				sources = append(sources, s)
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		c.Files++
		c.spans = append(c.spans, spans...)
	}
	c.spans = join(c.spans)
	for i := 1; i < len(c.spans); i++ {
		c.Unproven = append(c.Unproven, fmt.Sprintf("no file has all events between tokens %d and %d", c.spans[i-1].to/2, c.spans[i].from/2))
	}
	for {
		at, any := uint64(0), false
		for _, s := range sources {
			if p := s.next.position(); !s.done && (!any || p < at) {
				at, any = p, true
			}
		}
		if !any {
			c.endWaiterSequence()
			for _, s := range sources {
				if s.in.torn != nil {
					c.Truncated = append(c.Truncated, s.in.torn.Error())
				}
			}
			return nil
		}
		if err := c.position(sources, at); err != nil {
			return err
		}
	}
}

func (c *checker) check(e *Event) {
	switch e.Event {
	case Restart: // nobody holds anything, and tokens may have been left out
		c.held, c.last, c.seq = map[string]holder{}, e.Next-1, 0
		clear(c.tokenOf)
	case Reverted:
		c.checkReverted(e)
	case Waiter, Promote: // checked while they are merged
	case Semaphore:
		c.checkChange(e)
	case Grant:
		c.Grants++
		if before := max(c.last, c.runs.highest()); e.Token <= before { // a restart can lower last
			c.fault("token %d was granted again after token %d", e.Token, before)
			return
		}
		c.runs.add(e)
		if c.last > 0 && e.Token != c.last+1 && c.covers(2*c.last+1, e.place()) {
			c.fault("tokens %d to %d were never granted", c.last+1, e.Token-1)
		}
		c.last = e.Token
		c.checkReservationGrant(e)
		for _, k := range e.Keys {
			if h, ok := c.held[k]; ok && c.covers(2*h.token+1, e.place()) {
				c.fault("key %q was granted to token %d while token %d held it", k, e.Token, h.token)
			}
			c.held[k] = holder{e.Token, e.Keys}
		}
	default:
		c.Ends++
		c.checkReservationEnd(e)
		for _, k := range e.Keys {
			switch h, ok := c.held[k]; {
			case ok && h.token == e.Token:
				delete(c.held, k)
			case c.covers(2*e.Token+1, e.place()):
				c.fault("token %d released key %q, which it did not hold", e.Token, k)
			}
		}
	}
}
