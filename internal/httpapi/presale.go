package httpapi

import (
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/presale"
)

// MarkChange returns the change that must precede the reading of a request with Marks, or nil if there is none. It fails with
// locktable.ErrForbidden unless r names the mark of a door that the client may use. find looks up a semaphore on this node.
//
// Only a door that exists gets a mark, so a client can add at most one semaphore for each of an operator's.
func (r *Request) MarkChange(find func(name string) (locktable.SemaphoreView, bool)) (*locktable.SemaphoreRequest, error) {
	name, isMark := presale.Door(r.Semaphore)
	if !isMark || !r.MayUse(nil, name) {
		return nil, locktable.ErrForbidden
	}
	door, exists := find(name)
	if !exists || door.Audience != presale.Unmarked {
		return nil, nil
	}
	// The change has no message, so the door stays public if an operator makes it so in the meantime.
	return &locktable.SemaphoreRequest{Op: locktable.SetSemaphore, Name: r.Semaphore, Capacity: new(0), Note: r.Client}, nil
}
