package reservation

import (
	"context"
	"maps"
	"net/http"
	"slices"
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

// Lookup returns the state of any number of keys. The result may be stale. For more than a few keys, a SeatMap costs far less.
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
	post := call{observedAs: opLookup, method: http.MethodPost, path: "/v1/keys/lookup", body: requestBody{Keys: keys}}
	if _, err := c.do(ctx, post, &found); err != nil {
		return nil, err
	}
	return found.Keys, nil
}

// lookupBody is the response to a lookup.
type lookupBody struct {
	Keys map[string]KeyState `json:"keys"`
}

func (b *lookupBody) complete() bool { return len(b.Keys) > 0 }
