package server

import (
	"errors"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/server/internal/admin"
)

// An operator must not be told that nothing was changed when the leader was deposed with the release on its way.
func TestAForcedReleaseOnItsWayIsInDoubt(t *testing.T) {
	for kind, want := range map[locktable.Kind]error{
		locktable.Released: nil, locktable.NotHeld: admin.ErrNotHeld, locktable.LostProposed: errUnsure,
	} {
		o, done := newOperators(1), make(chan error, 1)
		o.waiting[7] = done
		o.answer(&locktable.Reply{ID: 7, Kind: kind})
		if err := <-done; !errors.Is(err, want) {
			t.Errorf("kind %d: %v, want %v", kind, err, want)
		}
	}
}
