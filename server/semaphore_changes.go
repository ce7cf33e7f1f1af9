package server

import "github.com/ticketing-go/ticketing/internal/locktable"

func (s semaphores) Changes(after uint64) (changes []locktable.SemaphoreChange, revision uint64) {
	d := s.server.decider
	d.call(func() {
		changes = d.table.SemaphoreChanges(after)
		revision = d.table.Revision()
	})
	return changes, revision
}
