package httpapi

import (
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"strings"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// notInMapKeys are the characters that no key of a map has. As in a lookup, a carriage return is allowed.
const notInMapKeys = " \n"

// setMapKeys validates the body of a map, and stores its keys in r.
func (r *Request) setMapKeys(body []byte) *problem {
	keys, ok := scanMapKeys(body)
	if !ok {
		var p *problem
		keys, p = decodeMapKeys(body)
		if p != nil {
			return p
		}
	}
	if !r.mayUseAll(keys) {
		return errOutcome[Forbidden]
	}
	r.MapKeys = bytes.Clone(keys) // the leader keeps them, so they must have no spare room
	return nil
}

// scanMapKeys is decodeMapKeys for a valid body in a usual spelling. FuzzMapKeys holds it to that.
func scanMapKeys(body []byte) (keys locktable.KeyList, ok bool) {
	s := newKeyScanner(body, notInMapKeys)
	ok = s.skip("{") && s.skip(`"keys"`) && s.skip(":") && s.readKeys() && s.skip("}")
	s.skipSpace()
	return s.keys, ok && len(s.rest) == 0 && s.count > 0
}

// decodeMapKeys defines the errors of a body. Unlike huma, it stops at the first, and needs little memory.
func decodeMapKeys(body []byte) (locktable.KeyList, *problem) {
	if !jsontext.Value(body).IsValid(jsontext.AllowDuplicateNames(true)) {
		return nil, malformed("body", "expected one JSON value in UTF-8, without unpaired surrogates")
	}
	var wanted struct {
		Keys jsontext.Value `json:"keys"`
	}
	if err := json.Unmarshal(body, &wanted, json.RejectUnknownMembers(true)); err != nil || wanted.Keys.Kind() != jsontext.KindBeginArray {
		return nil, invalid("body", "expected an object whose only field is the array keys")
	}
	var keys locktable.KeyList
	count := 0
	for element := range elements(wanted.Keys) {
		k := string(unquote(element))
		if k == "" || len(k) > maxKeyBytes || strings.ContainsAny(k, notInMapKeys) {
			expected := fmt.Sprintf("expected a string of 1 to %d bytes of UTF-8, free of spaces and line feeds", maxKeyBytes)
			return nil, invalid(fmt.Sprintf("body.keys[%d]", count), expected)
		}
		keys = keys.Append(k)
		count++
	}
	if count == 0 {
		return nil, invalid("body.keys", "expected at least one key")
	}
	return keys, nil
}
