// Package codes reads and writes the lists of codes that a gate admits. It keeps a code only as its ID, and none of its errors or
// warnings quotes a code.
package codes

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/internal/input"
)

const (
	// The length of a code, in characters without spaces and hyphens. The upper limit is that of a pretix voucher.
	minLength = 12
	maxLength = 255

	// A new code has 78 random bits. Its alphabet omits characters that look alike.
	alphabet    = "23456789ABCDEFGHJKMNPQRSTVWXYZ"
	groups      = 4
	groupLength = 4

	// longVowelMark is what the hyphen key types in Japanese.
	longVowelMark = 'ー'
)

// roundedNumber is how a spreadsheet saves a long number.
var roundedNumber = regexp.MustCompile(`^\d(\.\d+)?E\+\d+$`)

// FormPath is where a code's link leads.
const FormPath = "/.gate/code"

// generatedForm matches a result of New, in any letter case.
var generatedForm = regexp.MustCompile(fmt.Sprintf(`(?i)[%s]{%d}(-[%[1]s]{%[2]d}){%d}`, alphabet, groupLength, groups-1))

// FindGenerated returns the first part of text that looks like a result of New, or "". Digits alone are taken for a card's number.
func FindGenerated(text string) string {
	if strings.Count(text, "-") < groups-1 {
		return ""
	}
	found := generatedForm.FindString(text)
	if !strings.ContainsFunc(found, unicode.IsLetter) {
		return ""
	}
	return found
}

func isGenerated(text string) bool { return text != "" && FindGenerated(text) == text }

// hasGenerated reports whether a cell is a generated code or its link. A part of a UUID may look like a code too.
func hasGenerated(text string) bool {
	return isGenerated(text) || (isLink(text) && FindGenerated(text) != "")
}

// ID returns the ID of a code's ticket in the room of a semaphore. Letter case, spaces, hyphens and full-width forms do not matter.
// It involves no secret, so that gates agree on it while they rotate theirs. Tickets and printed references depend on it, so it must
// never change.
func ID(semaphore, code string) uint64 { return idOf(semaphore, normalize(code)) }

func idOf(semaphore, normal string) uint64 {
	sum := sha256.Sum256([]byte("ticketing code " + semaphore + " " + normal))
	return binary.BigEndian.Uint64(sum[:])
}

func normalize(code string) string {
	return strings.Map(func(r rune) rune {
		if r >= '！' && r <= '～' {
			r += '!' - '！'
		}
		if isSeparator(r) {
			return -1
		}
		return unicode.ToUpper(unicode.ToLower(r)) // the first step maps the Turkish İ to i
	}, code)
}

// isSeparator includes the dashes and invisible characters that mail programs and word processors insert.
func isSeparator(r rune) bool {
	if r < utf8.RuneSelf {
		return r == '-' || r == ' ' || r == '\t'
	}
	return r == longVowelMark || unicode.In(r, unicode.White_Space, unicode.Dash, unicode.Cf)
}

// flaw says why a normalized text cannot be a code, or returns "".
func flaw(normal string) string {
	length := utf8.RuneCountInString(normal)
	switch {
	case strings.Contains(normal, "@"):
		return "an e-mail address is not a code, because others know it; 'ticketing gate codes' adds a code to each row"
	case strings.Contains(normal, "://"):
		return "a link is not a code; the first column must have the codes"
	case strings.Contains(normal, "E+") && roundedNumber.MatchString(normal):
		return "a spreadsheet has rounded this code as a number; import the column as text"
	case strings.ContainsRune(normal, utf8.RuneError):
		return "unknown encoding; save the file as CSV in UTF-8"
	case length < minLength:
		return fmt.Sprintf("the first column must have a code of at least %d characters, not counting spaces and hyphens", minLength)
	case length > maxLength:
		return fmt.Sprintf("a code has at most %d characters", maxLength)
	case strings.ContainsFunc(normal, isForbidden):
		return "a code has only letters, digits and ASCII punctuation, and no quote, comma, semicolon or vertical bar"
	}
	return ""
}

func isForbidden(r rune) bool {
	if r < utf8.RuneSelf {
		return unicode.IsControl(r) || r == '"' || strings.ContainsRune(input.Delimiters, r)
	}
	return !unicode.IsLetter(r)
}

// New returns a random code, such as 7K3M-9QXA-B2CD-W4TZ.
func New() string {
	// Bytes from this value up would favor the first symbols.
	const unbiased = 256 / len(alphabet) * len(alphabet)
	var code []byte
	for symbols := 0; symbols < groups*groupLength; {
		var random [groups * groupLength]byte
		_, _ = rand.Read(random[:]) // cannot fail
		for _, b := range random {
			if int(b) >= unbiased || symbols == len(random) {
				continue
			}
			if symbols > 0 && symbols%groupLength == 0 {
				code = append(code, '-')
			}
			code = append(code, alphabet[int(b)%len(alphabet)])
			symbols++
		}
	}
	return string(code)
}
