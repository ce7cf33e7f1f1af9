package httpapi

import (
	"bytes"
	"encoding/binary"
	"encoding/json/jsontext"
	"math/bits"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// Maps and picks have thousands of keys, and a general decoder would cost many times more than the lock table. This file reads
// arrays of valid keys in one pass and into one allocation. Like plain.go, it rejects nothing: other input takes the general route.

// keyScanner reads JSON from the start of rest. After a failure, its state is undefined.
type keyScanner struct {
	rest      []byte
	forbidden string // the characters that no key may have, none of them above the space
	keys      locktable.KeyList
	count     int
}

// newKeyScanner allocates once, because a key with its length is shorter than its literal.
func newKeyScanner(text []byte, forbidden string) keyScanner {
	return keyScanner{rest: text, forbidden: forbidden, keys: make(locktable.KeyList, 0, len(text))}
}

func (s *keyScanner) skipSpace() {
	for len(s.rest) > 0 && (s.rest[0] == ' ' || s.rest[0] == '\n' || s.rest[0] == '\r' || s.rest[0] == '\t') {
		s.rest = s.rest[1:]
	}
}

// skip reads white space, and then a token if that is the next one.
func (s *keyScanner) skip(token string) (found bool) {
	s.skipSpace()
	s.rest, found = bytes.CutPrefix(s.rest, []byte(token))
	return found
}

// readArray reads an array, with readElement for each of its elements.
func (s *keyScanner) readArray(readElement func() bool) bool {
	if !s.skip("[") {
		return false
	}
	if s.skip("]") {
		return true
	}
	for readElement() {
		if !s.skip(",") {
			return s.skip("]")
		}
	}
	return false
}

// readKeys reads an array of keys.
func (s *keyScanner) readKeys() bool {
	return s.readArray(func() bool { return s.readUsualKeys() && s.readKey() })
}

// readUsualKeys reads keys and their commas for as long as the keys have no escapes. It is the only loop whose speed matters.
func (s *keyScanner) readUsualKeys() bool {
	rest, keys, count := s.rest, s.keys, s.count
	for len(rest) > 0 && rest[0] == '"' {
		size := plainLength(rest[1:])
		end := 1 + size
		if size == 0 || size > maxKeyBytes || end+2 >= len(rest) || rest[end] != '"' || rest[end+1] != ',' {
			break
		}
		start := len(keys)
		keys = append(keys, rest[:end]...)
		keys[start] = byte(size) // in place of the quote
		count++
		rest = rest[end+2:]
		if rest[0] == ' ' {
			rest = rest[1:]
		}
	}
	text := s.rest[:len(s.rest)-len(rest)]
	s.rest, s.keys, s.count = rest, keys, count
	return utf8.Valid(text)
}

// plainLength returns how many bytes at the start of b are above the space, and neither a quote nor a backslash.
// It tests eight at a time, and so may leave out the last seven of b.
func plainLength(b []byte) int {
	const ones, highBits = 0x0101010101010101, 0x8080808080808080
	n := 0
	for ; n+8 <= len(b); n += 8 {
		word := binary.LittleEndian.Uint64(b[n:])
		// A subtraction sets the high bit of each byte that is too small. Its borrow can only affect later bytes.
		upToSpace := word - ones*'!'
		quotes := (word ^ ones*'"') - ones
		backslashes := (word ^ ones*'\\') - ones
		if others := (upToSpace | quotes | backslashes) &^ word & highBits; others != 0 {
			return n + bits.TrailingZeros64(others)/8
		}
	}
	return n
}

// readKey reads a key in any spelling. Like screenJSON, it refuses invalid UTF-8 and unpaired surrogates.
func (s *keyScanner) readKey() bool {
	s.skipSpace()
	if len(s.rest) == 0 || s.rest[0] != '"' {
		return false
	}
	end := 1
	for ; end < len(s.rest) && s.rest[end] != '"'; end++ {
		if s.rest[end] == '\\' {
			end++
		}
	}
	if end >= len(s.rest) {
		return false
	}
	start := len(s.keys)
	keys, err := jsontext.AppendUnquote(append(s.keys, 0), s.rest[:end+1])
	k := keys[start+1:]
	if err != nil || len(k) == 0 || len(k) > maxKeyBytes || slices.ContainsFunc(k, s.isForbidden) {
		return false
	}
	keys[start] = byte(len(k))
	s.rest, s.keys = s.rest[end+1:], keys
	s.count++
	return true
}

func (s *keyScanner) isForbidden(c byte) bool {
	return c <= ' ' && strings.IndexByte(s.forbidden, c) >= 0
}
