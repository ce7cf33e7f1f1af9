package faulty

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// rule is one line with on.
type rule struct {
	event string
	key   string // empty: any
	bytes int    // of the frame that are read first; 0: all
	conn  int    // 0: any
	left  int    // how often it still holds; below 0: always
	steps []step
}

// step is one action of a line.
type step struct {
	action  string
	text    string            // address, reason, bytes
	wait    time.Duration     // of delay
	first   int               // bytes of the frame that are written; below 0: all
	each    time.Duration     // pause before every byte
	numbers map[string]uint64 // what the frame says otherwise than its request
	key     string            // likewise; empty: as the request
}

var (
	events  = []string{"connect", "login", "acquire", "release", "join", "extend", "keepalive", "hangup", "question", "check"}
	plain   = []string{"granted", "timeout", "busy", "released", "not-held", "queued", "extended", "keepalive", "challenge", "hold", "cut", "reset", "silence", "stall", "hello"}
	worded  = []string{"moved", "notice", "error", "raw", "delay"}
	options = []string{"token", "owner", "age", "place", "ahead", "sequence", "capabilities", "flags", "grace"}
)

// words splits a line at spaces and semicolons, and before a colon that ends a word; semicolon and colon are words too. Quoted
// words lose their quotes. A word that begins with # ends the line.
func words(line string) (out []string, err error) {
	for line = strings.TrimSpace(line); line != "" && line[0] != '#'; line = strings.TrimSpace(line) {
		if line[0] == ';' {
			out, line = append(out, ";"), line[1:]
			continue
		}
		n := strings.IndexAny(line+" ", " \t;\"")
		word := line[:n]
		quotes := n < len(line) && line[n] == '"'
		if quotes {
			quoted, err := strconv.QuotedPrefix(line[n:])
			if err != nil {
				return nil, fmt.Errorf("%s: no such quotes", line[n:])
			}
			text, _ := strconv.Unquote(quoted)
			word, n = word+text, n+len(quoted)
		}
		line = line[n:]
		if head, ends := strings.CutSuffix(word, ":"); ends && !quotes {
			out = append(out, head, ":")
		} else if out = append(out, word); strings.HasPrefix(line, ":") {
			out, line = append(out, ":"), line[1:]
		}
	}
	return out, nil
}

func parseRule(words []string) (*rule, error) {
	colon := slices.Index(words, ":")
	if colon < 1 {
		return nil, fmt.Errorf("on EVENT ...: ACTION ... is missing its event or its colon")
	}
	r := &rule{left: 1}
	name, at, cut := strings.Cut(words[0], "@")
	var err error
	if cut {
		if r.bytes, err = strconv.Atoi(at); err != nil || r.bytes < 1 {
			return nil, fmt.Errorf("@%s: bytes of a frame, from 1", at)
		}
	}
	if r.event = name; !slices.Contains(events, name) {
		return nil, fmt.Errorf("%q is no event", name)
	}
	for _, word := range words[1:colon] {
		number, isConn := strings.CutPrefix(word, "conn=")
		times, isTimes := strings.CutPrefix(word, "x")
		n, notNumber := strconv.Atoi(times)
		switch {
		case word == "always":
			r.left = -1
		case isConn:
			if r.conn, err = strconv.Atoi(number); err != nil {
				return nil, fmt.Errorf("%s: no number", word)
			}
		case isTimes && notNumber == nil:
			r.left = n
		case r.key == "" && r.bytes == 0:
			r.key = word
		default:
			return nil, fmt.Errorf("%q: too many words before the colon", word)
		}
	}
	r.steps, err = parseSteps(words[colon+1:])
	return r, err
}

func parseSteps(words []string) (steps []step, err error) {
	for len(words) > 0 {
		end := slices.Index(words, ";")
		if end < 0 {
			end = len(words)
		}
		if end > 0 {
			s, err := parseStep(words[:end])
			if err != nil {
				return nil, err
			}
			steps = append(steps, s)
		}
		words = words[min(end+1, len(words)):]
	}
	return steps, nil
}

func parseStep(words []string) (s step, err error) {
	s = step{action: words[0], first: -1, numbers: map[string]uint64{}}
	words = words[1:]
	switch {
	case slices.Contains(plain, s.action):
	case !slices.Contains(worded, s.action):
		return s, fmt.Errorf("%q is no action", s.action)
	case len(words) == 0:
		return s, fmt.Errorf("%s what?", s.action)
	default:
		s.text, words = words[0], words[1:]
	}
	if s.action == "delay" {
		if s.wait, err = time.ParseDuration(s.text); err != nil {
			return s, err
		}
	}
	for _, word := range words {
		name, value, _ := strings.Cut(word, "=")
		switch {
		case name == "key":
			s.key = value
		case name == "each":
			s.each, err = time.ParseDuration(value)
		case name == "first":
			s.first, err = strconv.Atoi(value)
		case slices.Contains(options, name):
			s.numbers[name], err = strconv.ParseUint(value, 0, 64)
		default:
			err = fmt.Errorf("%s: %q is not known there", s.action, word)
		}
		if err != nil {
			return s, err
		}
	}
	return s, nil
}
