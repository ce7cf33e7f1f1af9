package store

import (
	"errors"
	"testing"
)

// A copy of a running member can join the entries of a deposed leader to those of its successor.
func TestSalvageStopsAtAFallingTerm(t *testing.T) {
	dir := formerMember(t, func(st *State) error {
		return errors.Join(storeBatch(st, 1, 1, 1), storeBatch(st, 3, 2, 2), storeBatch(st, 2, 3, 4))
	})
	history, found, err := salvage(dir)
	if history != "<1:1><3:2>" || found.Complete || !errors.Is(errors.Join(found.Damage...), errSpoilt) || err != nil {
		t.Errorf("got %q, %+v, %v; want the entries before the term falls, and a warning", history, found, err)
	}
}
