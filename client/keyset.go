package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/codec"
)

var errNoKeySets = fmt.Errorf("%w: this server cannot lock several keys at once; enable the protocol extensions", errors.ErrUnsupported)

// AcquireAll acquires up to 16 distinct keys, all or none. Their order does not matter, and duplicates count once. The call
// waits in the FIFO queue of every key and holds none of them meanwhile, so overlapping calls cannot deadlock.
//
// The keys share one ticket, one lease and one fencing token, which is higher than every earlier token of each key. Options
// and errors are those of Acquire. If the server does not support key sets, a call with several keys sends nothing and
// returns an error that matches both ErrInvalidInput and errors.ErrUnsupported.
func (b *Broker) AcquireAll(ctx context.Context, keys []string, opts ...AcquireOption) (*Ticket, error) {
	r := b.newRequest(codec.Acquire, "")
	if err := r.setKeys(keys); err != nil {
		return nil, b.concluded(ctx, r, err)
	}
	return b.run(ctx, r, opts)
}

// setKeys validates keys and stores them in the sorted form that the server requires.
func (r *request) setKeys(keys []string) error {
	var sorted []string
	for _, key := range keys {
		if err := checkKey(key); err != nil {
			r.key = key
			return err
		}
		if i, found := slices.BinarySearch(sorted, key); !found {
			sorted = slices.Insert(sorted, i, key)
		}
		if len(sorted) > codec.MaxSetKeys {
			break
		}
	}
	if len(sorted) == 0 || len(sorted) > codec.MaxSetKeys {
		return &Error{Kind: ErrInvalidInput, Cause: fmt.Errorf("got %d keys; one acquire takes 1 to %d", len(keys), codec.MaxSetKeys)}
	}
	r.key = sorted[0]
	if len(sorted) > 1 {
		r.keys = sorted
		for _, key := range sorted {
			r.set = append(append(r.set, byte(len(key))), key...)
		}
	}
	return nil
}

// allKeys returns the keys of r separated by spaces, which no key contains.
func (r *request) allKeys() string {
	if r.keys == nil {
		return r.key
	}
	return strings.Join(r.keys, " ")
}

// keyList returns the keys of r. The caller must not change them.
func (r *request) keyList() []string {
	if r.keys == nil {
		return []string{r.key}
	}
	return r.keys
}

// Keys returns all keys of the ticket, sorted.
func (t *Ticket) Keys() []string {
	if t.keys == nil {
		return []string{t.key}
	}
	return slices.Clone(t.keys)
}
