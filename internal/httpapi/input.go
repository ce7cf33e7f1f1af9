package httpapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strconv"
	"time"
	"unicode/utf16"
	"unicode/utf8"
)

// This file screens requests before huma validates them: it bounds their cost, and rejects input that huma or encoding/json
// would silently reinterpret.

// screenQuery rejects parameters that would be read as absent. A DELETE with an empty serial must not end any reservation.
func screenQuery(u *url.URL) *problem {
	if u.RawQuery == "" {
		return nil
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return malformed("query", err.Error())
	}
	for name, values := range query {
		if len(values) > 1 || values[0] == "" {
			return invalid("query."+name, "expected exactly one non-empty value")
		}
	}
	u.RawQuery = query.Encode() // huma does not decode names
	return nil
}

// bufferBody replaces the body of r with a screened copy in memory. If large is true, the caller must release a slot of
// a.largeBodies, with or without a problem.
func (a *API) bufferBody(r *http.Request) (large bool, _ *problem) {
	if r.ContentLength > maxBodyBytes {
		return false, errTooLarge
	}
	body, err := io.ReadAll(io.LimitReader(r.Body, smallBodyBytes+1))
	large = len(body) > smallBodyBytes
	if large {
		select {
		case a.largeBodies <- struct{}{}:
		case <-time.After(largeBodyWait):
			return false, errManyLargeBodies
		}
	}
	if large && err == nil {
		body, err = io.ReadAll(io.LimitReader(io.MultiReader(bytes.NewReader(body), r.Body), maxBodyBytes+1))
	}
	switch {
	case errors.Is(err, os.ErrDeadlineExceeded):
		return large, errSlowBody
	case err != nil:
		return large, malformed("body", "truncated or incorrectly chunked")
	case len(body) > maxBodyBytes:
		return large, errTooLarge
	case a.ignoresBody(r) && !slices.Contains([]string{"", "{}", "[]", "null"}, string(bytes.TrimSpace(body))):
		return large, invalid("body", "this request takes no body: wait and serial are query parameters")
	}
	r.Body = io.NopCloser(bytes.NewReader(body))
	r.Header.Del("Content-Type") // every body is JSON, although curl -d labels it as a form
	return large, screenJSON(body)
}

func (a *API) ignoresBody(r *http.Request) bool {
	if r.Method == http.MethodPut {
		return false
	}
	_, pattern := a.mux.Handler(r)
	return pattern == "DELETE "+reservationPath || pattern == "POST "+waitPath
}

// screenJSON bounds the number of values, each of which may cost a validation error. It also rejects text that encoding/json
// would replace with U+FFFD, which would make different keys equal, and repeated fields, of which only the last
// would be validated. Syntax is left to the decoder.
func screenJSON(body []byte) *problem {
	if !utf8.Valid(body) {
		return malformed("body", "expected UTF-8")
	}
	var (
		values int
		quoted bool
		opened int                 // index of the latest opening quote
		fields = map[string]bool{} // request bodies have no nested objects
	)
	for i := 0; i < len(body) && values <= maxBodyValues; i++ {
		switch c := body[i]; {
		case c == '"':
			quoted = !quoted
			if quoted {
				opened = i
			}
		case c == ':' && !quoted:
			name, ok := fieldName(body[opened:i])
			if !ok {
				return nil // a syntax error
			}
			if fields[name] {
				return invalid("body."+name, "duplicate field")
			}
			fields[name] = true
			values++
		case c == '\\':
			if first := escapedRune(body[i:]); utf16.IsSurrogate(first) {
				i += escapeBytes
				second := escapedRune(body[i:])
				if utf16.DecodeRune(first, second) == utf8.RuneError {
					return malformed("body", "unpaired UTF-16 surrogate")
				}
			}
			i++ // the escaped character
		case !quoted && (c == ',' || c == '[' || c == '{'):
			values++
		}
	}
	if values > maxBodyValues {
		return invalid("body", fmt.Sprintf("too many values: keys takes at most %d in a lookup and %d in a reservation", maxLookupKeys, maxKeys))
	}
	return nil
}

// fieldName decodes a JSON string that may be followed by white space.
func fieldName(literal []byte) (string, bool) {
	if n := len(literal); n >= 2 && literal[n-1] == '"' && bytes.IndexByte(literal, '\\') < 0 {
		return string(literal[1 : n-1]), true
	}
	var name string
	err := json.Unmarshal(literal, &name)
	return name, err == nil
}

const escapeBytes = len(`\u0000`)

// escapedRune decodes the Unicode escape at the start of b, or returns 0.
func escapedRune(b []byte) rune {
	if len(b) < escapeBytes || b[0] != '\\' || b[1] != 'u' {
		return 0
	}
	n, _ := strconv.ParseUint(string(b[2:escapeBytes]), 16, 16)
	return rune(n)
}
