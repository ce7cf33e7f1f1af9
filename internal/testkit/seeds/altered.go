package seeds

// Flipped returns a copy of valid for each of its bits, in which that bit is flipped.
func Flipped[T ~string | ~[]byte](valid T) []T {
	var copies []T
	for bit := range 8 * len(valid) {
		flipped := append([]byte(nil), valid...)
		flipped[bit/8] ^= 1 << (bit % 8)
		copies = append(copies, T(flipped))
	}
	return copies
}

// Altered returns the values that a partial comparison would take for valid: those of Flipped, each
// proper prefix, and valid with one more byte at either end.
func Altered[T ~string | ~[]byte](valid T) []T {
	copies := Flipped(valid)
	text := string(valid)
	for size := range len(text) {
		copies = append(copies, T(text[:size]))
	}
	return append(copies, T(text+"A"), T("A"+text))
}
