package codes

import (
	"math"
	"math/bits"
)

// minGuessBits is the binary logarithm of the guesses that finding any one code of a list should take. At 100,000 guesses per
// second, that is four months.
const minGuessBits = 40

// variety records which symbols occur at each position of a list's codes. Its size does not depend on their number.
type variety struct {
	codes     int
	positions [maxLength]position
}

type position struct {
	codes   int    // that are long enough to have it
	symbols uint64 // a set of characters, modulo 64
}

const digitSymbols = (1<<10 - 1) << '0'

func (v *variety) add(normal string) {
	v.codes++
	i := 0
	for _, r := range normal {
		v.positions[i].codes++
		v.positions[i].symbols |= 1 << (r % 64)
		i++
	}
}

// hasLength reports whether some code has exactly this many characters.
func (v *variety) hasLength(length int) bool {
	if length == maxLength {
		return v.positions[length-1].codes > 0
	}
	return v.positions[length-1].codes > v.positions[length].codes
}

// looksGuessable detects counters, long common parts and short numbers. It cannot detect names or words.
func (v *variety) looksGuessable() bool {
	total := 0.0
	for _, p := range v.positions {
		if p.codes*2 > v.codes { // a few long codes do not protect the others
			total += math.Log2(p.choices())
		}
	}
	return v.codes > 0 && total-math.Log2(float64(v.codes)) < minGuessBits
}

// choices estimates how many symbols the position was drawn from. A few codes cannot show them all.
func (p position) choices() float64 {
	seen := bits.OnesCount64(p.symbols)
	switch {
	case p.codes >= 2*seen:
		return float64(seen)
	case p.symbols&^digitSymbols == 0:
		return 10
	}
	return 36
}
