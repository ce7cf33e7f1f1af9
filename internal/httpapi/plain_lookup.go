package httpapi

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"
	"io"
	"net/http"
	"strings"
)

// huma decodes a body twice and matches a pattern against each key, and encoding/json sorts a map by reflection. So a valid lookup
// bypasses both. Like plain.go, this file rejects nothing. FuzzPlainLookups holds it to the general route.

// servePlainLookup serves a valid lookup, whose body has been buffered. Otherwise it reports false, and r can still be served.
func (a *API) servePlainLookup(w http.ResponseWriter, r *http.Request, body []byte) bool {
	if r.Method != http.MethodPost || r.URL.Path != lookupPath || r.URL.RawPath != "" || r.URL.RawQuery != "" {
		return false
	}
	wanted, ok := plainKeyList(body)
	if !ok {
		return false
	}
	keys, states, p := a.statesOf(r.Context(), wanted)
	if p != nil {
		respondWithProblem(w, p)
		return true
	}
	a.writeJSONHeader(w, r, http.StatusOK)
	_, _ = w.Write(encodeKeyStates(keys, states)) // fails only if the client has gone
	return true
}

// plainKeyList decodes a valid keyList. Like screenJSON, the decoder refuses invalid UTF-8 and unpaired surrogates.
func plainKeyList(body []byte) (keys []key, ok bool) {
	decoder := jsontext.NewDecoder(bytes.NewBuffer(body), jsontext.AllowDuplicateNames(true)) // it reads only one name
	skip := func(want jsontext.Token) bool {
		got, err := decoder.ReadToken()
		return err == nil && got.Kind() == want.Kind() && got.String() == want.String()
	}
	if !skip(jsontext.BeginObject) || !skip(jsontext.String("keys")) || !skip(jsontext.BeginArray) {
		return nil, false
	}
	keys = make([]key, 0, min(bytes.Count(body, []byte(","))+1, maxLookupKeys))
	for decoder.PeekKind() == jsontext.KindString && len(keys) < maxLookupKeys {
		token, err := decoder.ReadToken()
		if err != nil {
			return nil, false
		}
		text := token.String()
		if text == "" || len(text) > maxKeyBytes || strings.Contains(text, " ") || strings.Contains(text, "\n") {
			return nil, false
		}
		keys = append(keys, key(text))
	}
	if !skip(jsontext.EndArray) || !skip(jsontext.EndObject) {
		return nil, false
	}
	_, err := decoder.ReadToken()
	return keys, errors.Is(err, io.EOF)
}

// encodeKeyStates encodes keyStates as encoding/json does. The keys must be sorted, distinct and valid UTF-8.
func encodeKeyStates(keys []string, states []KeyState) []byte {
	size := len(`{"keys":{}}` + "\n")
	for _, k := range keys {
		size += len(k) + len(`"":"queued",`)
	}
	b := make([]byte, 0, size)
	b = append(b, `{"keys":{`...)
	for i, k := range keys {
		if i > 0 {
			b = append(b, ',')
		}
		b, _ = jsontext.AppendQuote(b, k) // fails only for invalid UTF-8
		b = appendQuoted(b, ":", string(states[i]))
	}
	b = append(b, "}}\n"...)
	if bytes.Contains(b, []byte("\u2028")) || bytes.Contains(b, []byte("\u2029")) { // only encoding/json escapes these
		b = bytes.ReplaceAll(b, []byte("\u2028"), []byte(`\u2028`))
		b = bytes.ReplaceAll(b, []byte("\u2029"), []byte(`\u2029`))
	}
	return b
}
