package reservation

import (
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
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
	if len(keys) > 0 && len(keys) <= maxLookupKeys {
		return c.lookUpAtOnce(ctx, keys)
	}
	states := make(map[string]KeyState, len(keys))
	for part := range slices.Chunk(keys, maxLookupKeys) {
		found, err := c.lookUpAtOnce(ctx, part)
		if err != nil {
			return nil, err
		}
		maps.Copy(states, found)
	}
	return states, nil
}

func (c *Client) lookUpAtOnce(ctx context.Context, keys []string) (map[string]KeyState, error) {
	var found lookupBody
	if _, err := c.do(ctx, call{method: http.MethodPost, path: "/v1/keys/lookup", body: requestBody{Keys: keys}}, &found); err != nil {
		return nil, err
	}
	return found.Keys, nil
}

// lookupBody is the response to a lookup.
type lookupBody struct {
	Keys map[string]KeyState `json:"keys"`
}

func (b *lookupBody) complete() bool { return len(b.Keys) > 0 }

// readPlain decodes a response that has only plain texts and no white space. Reflection would take half of a lookup's time.
// It reports false, and leaves b alone, for any other response.
func (b *lookupBody) readPlain(body []byte) bool {
	in := plainReader{rest: string(body)}
	states := make(map[string]KeyState, min(strings.Count(in.rest, ",")+1, maxLookupKeys))
	for before := `{"keys":{"`; strings.HasPrefix(in.rest, before); before = `,"` {
		key := in.text(before)
		states[key] = KeyState(in.text(`:"`))
	}
	if len(states) == 0 || in.rest != "}}\n" {
		return false
	}
	b.Keys = states
	return true
}
