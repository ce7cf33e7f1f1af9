package locktable

import "iter"

// KeyList holds any number of keys in one allocation, each behind a byte with its length. Unlike a KeySet, it keeps their order.
// In the candidates of a Pick, the length 0 ends a list.
type KeyList []byte

// EndOfList follows each list of Pick.From.
const EndOfList = 0

// Append adds a key of 1 to 255 bytes.
func (l KeyList) Append(key string) KeyList { return append(append(l, byte(len(key))), key...) }

// cut returns the first key behind its length, and the rest. It treats a truncated key as the end of the last list.
func (l KeyList) cut() (name []byte, rest KeyList) {
	size := 1 + int(l[0])
	if size > len(l) {
		return []byte{EndOfList}, nil
	}
	return l[:size:size], l[size:]
}

// All yields the keys of all lists, which share the memory of l.
func (l KeyList) All() iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := l; len(rest) > 0; {
			var name []byte
			name, rest = rest.cut()
			if name[0] != EndOfList && !yield(name[1:]) {
				return
			}
		}
	}
}
