package reservation

import (
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"
	"unicode/utf8"
)

const maxLookupKeys = 1000 // per request; Lookup splits longer lists

// KeyState is the result of a key lookup.
type KeyState string

// States of a key.
const (
	KeyFree   KeyState = "free"
	KeyHeld   KeyState = "held"
	KeyQueued KeyState = "queued"
)

// Lookup returns the state of any number of keys, for a seat map. The result may be stale.
func (c *Client) Lookup(ctx context.Context, keys []string) (map[string]KeyState, error) {
	if err := checkNames(keys); err != nil {
		return nil, err
	}
	states := make(map[string]KeyState, len(keys))
	for batch := range slices.Chunk(keys, maxLookupKeys) {
		var found lookupBody
		if _, err := c.do(ctx, call{method: http.MethodPost, path: "/v1/keys/lookup", body: requestBody{Keys: batch}}, &found); err != nil {
			return nil, err
		}
		for _, entry := range found.entries {
			states[entry.key] = entry.state
		}
	}
	return states, nil
}

type keyEntry struct {
	key   string
	state KeyState
}

// lookupBody is the response to a lookup.
type lookupBody struct{ entries []keyEntry }

func (b *lookupBody) complete() bool { return b.entries != nil }

// unmarshal stands in for json.Unmarshal, which takes longer for a map of seats than the rest of the call does.
func (b *lookupBody) unmarshal(body []byte) error {
	if entries, ok := plainEntries(string(body)); ok {
		b.entries = entries
		return nil
	}
	var general struct {
		Keys map[string]KeyState `json:"keys"`
	}
	if err := json.Unmarshal(body, &general); err != nil || general.Keys == nil {
		return err
	}
	b.entries = make([]keyEntry, 0, len(general.Keys))
	for key, state := range general.Keys {
		b.entries = append(b.entries, keyEntry{key, state})
	}
	return nil
}

// plainEntries decodes a body without spaces between its tokens, escapes or further fields. It reports false for any other.
func plainEntries(body string) (_ []keyEntry, ok bool) {
	list, begins := strings.CutPrefix(body, `{"keys":{"`)
	list, ends := strings.CutSuffix(list, `"}}`+"\n")
	needsDecoding := func(r rune) bool { return r < ' ' || r == '\\' || r == utf8.RuneError }
	if !begins || !ends || strings.ContainsFunc(list, needsDecoding) {
		return nil, false
	}
	entries := make([]keyEntry, 0, strings.Count(list, ",")+1)
	for {
		key, rest, _ := strings.Cut(list, `"`)
		rest, ok = strings.CutPrefix(rest, `:"`)
		if !ok {
			return nil, false
		}
		state, rest, more := strings.Cut(rest, `"`)
		entries = append(entries, keyEntry{key, KeyState(state)})
		if !more {
			return entries, true
		}
		list, ok = strings.CutPrefix(rest, `,"`)
		if !ok {
			return nil, false
		}
	}
}
