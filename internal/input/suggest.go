package input

import "strings"

// maxEdits is how many insertions, deletions and substitutions still count as a typo.
const maxEdits = 2

// Suggest returns the candidate that word most likely misspells, ignoring letter case, or "" if none is close.
func Suggest(word string, candidates []string) string {
	best, least := "", min(maxEdits, len(word)/2)+1
	for _, c := range candidates {
		if len(word) > len(c)+maxEdits {
			continue
		}
		if d := editDistance(strings.ToLower(word), strings.ToLower(c)); d < least {
			best, least = c, d
		}
	}
	return best
}

func editDistance(a, b string) int {
	row := make([]int, len(b)+1)
	for j := range row {
		row[j] = j
	}
	for i := range len(a) {
		diagonal := row[0]
		row[0]++
		for j := range len(b) {
			if a[i] != b[j] {
				diagonal++
			}
			above := row[j+1]
			row[j+1] = min(diagonal, row[j]+1, above+1)
			diagonal = above
		}
	}
	return row[len(b)]
}
