package httpapi

import (
	"bytes"
	"encoding/json"
	"iter"
)

// This file splits JSON without decoding it, which encoding/json cannot do for an object without losing repeated fields. Every
// argument must be one value that json.Valid accepts, without surrounding white space.

// elements yields the elements of an array.
func elements(array []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := array[1:]; ; {
			var value []byte
			value, rest = cutValue(rest)
			if len(value) == 0 || !yield(value) {
				return
			}
		}
	}
}

// members yields the quoted name and the value of each member of an object.
func members(object []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		for rest := object[1:]; ; {
			var name, value []byte
			name, rest = cutValue(rest)
			value, rest = cutValue(rest)
			if len(name) == 0 || !yield(name, value) {
				return
			}
		}
	}
}

// cutValue cuts the inside of an array or object at its first comma, colon or closing bracket outside a value.
func cutValue(inside []byte) (value, rest []byte) {
	depth := 0
	for i := 0; i < len(inside); i++ {
		switch inside[i] {
		case '"':
			i += stringLength(inside[i:]) - 1
		case '[', '{':
			depth++
		case ']', '}':
			depth--
			if depth < 0 {
				return bytes.TrimSpace(inside[:i]), nil
			}
		case ',', ':':
			if depth == 0 {
				return bytes.TrimSpace(inside[:i]), inside[i+1:]
			}
		}
	}
	return nil, nil
}

// stringLength returns the length of the string at the start of b, with its quotes.
func stringLength(b []byte) int {
	i := 1
	for b[i] != '"' {
		if b[i] == '\\' {
			i++
		}
		i++
	}
	return i + 1
}

// unquote returns the text of a string, which may share its memory. It returns nil for any other value.
func unquote(value []byte) []byte {
	if len(value) == 0 || value[0] != '"' {
		return nil
	}
	if bytes.IndexByte(value, '\\') < 0 {
		return value[1 : len(value)-1]
	}
	var text string
	_ = json.Unmarshal(value, &text) // it is a valid string
	return []byte(text)
}
