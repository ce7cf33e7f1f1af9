package codes

import (
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// A heading that passed for a code would admit anyone who guesses it, and a code that passed for a heading would lock out its owner.
// These rules tell them apart.

// maxHeadingRows bounds the titles and the header row above the first code.
const maxHeadingRows = 10

var (
	// columnName matches the word for a code or a voucher in the languages that pretix exports in.
	columnName = regexp.MustCompile(`(?i)c[oó]d(e|i|\b)|k[oóô]o?d|voucher|[ck]o?upo[ni]|token|password|` +
		`κωδικ|код|קוד|رمز|รหัส|コード|코드|券|mã `)
	// unnamedColumn matches the heading that a spreadsheet gives to a table without one.
	unnamedColumn = regexp.MustCompile(`(?i)^column ?1$`)
	// capitalized matches text that begins as a sentence or a name does, such as "Members 2027" and "AccessKey".
	capitalized = regexp.MustCompile(`^(\p{Lu}\p{Ll}{2,})+([ _:].*)?$`)
	// captionPart matches a word or a number.
	captionPart = regexp.MustCompile(`\pL+|\d+`)
	// year matches a year, or a date without separators.
	year = regexp.MustCompile(`^20\d\d([01]\d[0-3]\d)?$`)
)

// namesColumn reports whether a cell is certainly the heading of the codes. A code may contain that word too, as MY-SECRET-CODE and
// STAFFCODEXKQWZ do.
func namesColumn(cell, normal string) bool {
	hyphens := strings.Count(cell, "-")
	inCapitals := cell == strings.ToUpper(cell)
	inOneCase := inCapitals || cell == strings.ToLower(cell)
	switch {
	case strings.ContainsFunc(cell, unicode.IsDigit):
		return unnamedColumn.MatchString(cell)
	case hyphens > 1, hyphens == 1 && inCapitals, strings.Contains(cell, "@"):
		return false
	case inOneCase && isOneWord(cell) && flaw(normal) == "":
		return strings.HasSuffix(normal, "CODE")
	}
	return columnName.MatchString(cell)
}

func isOneWord(cell string) bool {
	return !strings.ContainsFunc(cell, func(r rune) bool { return !unicode.IsLetter(r) })
}

// repeatsHeader reports whether a cell below the first code is the header of an appended file. It is stricter than namesColumn,
// because a million random codes contain every short word.
func repeatsHeader(cell, normal, header string) bool {
	return normal == header || (strings.HasSuffix(normal, "CODE") && namesColumn(cell, normal))
}

// isWords reports whether a cell has letters, and no word that mixes them with digits as most codes do.
func isWords(cell string) bool {
	for word := range strings.FieldsSeq(cell) {
		if strings.ContainsFunc(word, unicode.IsLetter) && strings.ContainsFunc(word, unicode.IsDigit) {
			return false
		}
	}
	return strings.ContainsFunc(cell, unicode.IsLetter) && !strings.Contains(cell, "@")
}

// isTitle reports whether a cell above the first code is text, although it does not name the column.
func isTitle(cell, normal string) bool {
	if !isWords(cell) {
		return false
	}
	words := strings.Fields(cell)
	isGrouped := len(words) > 2 && len(words[0]) == len(words[1]) && len(words[1]) == len(words[2])
	isPhrase := len(words) > 1 || strings.Contains(cell, "_") || capitalized.MatchString(cell)
	return flaw(normal) != "" || (isPhrase && !isGrouped)
}

// isCaption reports whether a cell reads like the name of an event or an export, such as Presale-2027-Gala: it has a capitalized word
// or a year, and none of the single letters that most random codes have between their digits.
func isCaption(cell string) bool {
	parts := captionPart.FindAllString(cell, -1)
	isLetter := func(part string) bool { return utf8.RuneCountInString(part) == 1 && isOneWord(part) }
	isTelling := func(part string) bool { return capitalized.MatchString(part) || year.MatchString(part) }
	return slices.ContainsFunc(parts, isTelling) && !slices.ContainsFunc(parts, isLetter) && !strings.Contains(cell, "@")
}

// isSentence reports whether a cell among the codes is text, such as "Member number". It is stricter than isTitle, because a large
// list of random codes has some that look like one capitalized word.
func isSentence(cell, normal string) bool {
	return strings.Contains(cell, " ") && capitalized.MatchString(cell) && isTitle(cell, normal)
}
