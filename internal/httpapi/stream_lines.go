package httpapi

import (
	"bytes"
	"encoding/json"
	"iter"
)

const (
	numberField     = `{"n":`
	maxNumberDigits = 15 // JavaScript counts exactly up to here

	firstLineBufferBytes = 4 << 10
	lastLineBufferBytes  = 2 * maxStreamLineBytes
	leastReadBytes       = 1 << 10
)

// lineBuffer splits input into lines without copying them. The zero value is empty.
type lineBuffer struct {
	data     []byte
	start    int  // of the line that has not ended
	skipping bool // that line is too long, and has been reported
}

// room returns where the next input goes. It overwrites earlier lines only if they are unused.
func (b *lineBuffer) room(areUnused bool) []byte {
	unfinished := b.data[b.start:]
	if cap(b.data)-len(b.data) < leastReadBytes {
		size := min(max(2*cap(b.data), firstLineBufferBytes), lastLineBufferBytes)
		if !areUnused || size > cap(b.data) {
			b.data, areUnused = make([]byte, 0, size), true
		}
	}
	if areUnused {
		b.data, b.start = append(b.data[:0], unfinished...), 0
	}
	return b.data[len(b.data):cap(b.data)]
}

// grow takes n bytes that have been read into the room, and yields the lines that they end, without the line feed. Of a line
// beyond maxStreamLineBytes it may yield only a beginning, which is too long itself.
func (b *lineBuffer) grow(n int) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		searched := len(b.data)
		b.data = b.data[:searched+n]
		for {
			at := bytes.IndexByte(b.data[searched:], '\n')
			if at < 0 {
				break
			}
			line, wasReported := b.data[b.start:searched+at], b.skipping
			searched += at + 1
			b.start, b.skipping = searched, false
			if !wasReported && !yield(line) {
				return
			}
		}
		unfinished := b.data[b.start:]
		if !b.skipping && len(unfinished) > maxStreamLineBytes {
			b.skipping = true
			yield(unfinished)
		}
		if b.skipping {
			b.start = len(b.data)
		}
	}
}

// cutCallNumber returns the number at the start of a line, or 0. It turns the rest into an object, in place.
func cutCallNumber(line []byte) (number uint64, operation []byte) {
	rest, ok := bytes.CutPrefix(line, []byte(numberField))
	if !ok {
		return 0, nil
	}
	rest = bytes.TrimLeft(rest, " ")
	n := 0
	for ; n < min(len(rest), maxNumberDigits) && !notDigit(rune(rest[n])); n++ {
		number = 10*number + uint64(rest[n]-'0')
	}
	if n == len(rest) || rest[n] != ',' || rest[0] == '0' {
		return 0, nil
	}
	rest[n] = '{'
	return number, bytes.TrimRight(rest[n:], " \t\r")
}

func isCancellation(operation []byte) bool {
	const op = `"cancel"`
	if bytes.HasPrefix(operation, []byte(`{"op":"create"`)) { // spares a search of a pick's candidates
		return false
	}
	if !bytes.Contains(operation, []byte(op)) || !json.Valid(operation) {
		return false
	}
	for name, value := range members(operation) {
		if string(name) == `"op"` {
			return string(value) == op
		}
	}
	return false
}
