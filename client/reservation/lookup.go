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

// Lookup returns the state of any number of keys, for a seat map. The result may be stale.
func (c *Client) Lookup(ctx context.Context, keys []string) (map[string]KeyState, error) {
	if err := checkNames(keys); err != nil {
		return nil, err
	}
	states := make(map[string]KeyState, len(keys))
	for batch := range slices.Chunk(keys, maxLookupKeys) {
		found := lookupBody{Keys: make(map[string]KeyState, len(batch))}
		if _, err := c.do(ctx, call{method: http.MethodPost, path: "/v1/keys/lookup", body: requestBody{Keys: batch}}, &found); err != nil {
			return nil, err
		}
		maps.Copy(states, found.Keys)
	}
	return states, nil
}

// lookupBody is the response to a lookup.
type lookupBody struct {
	Keys map[string]KeyState `json:"keys"`
}

func (b *lookupBody) complete() bool { return len(b.Keys) > 0 }
