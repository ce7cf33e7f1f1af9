package server

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// A new leader counts the leases and the grace period that it inherits from the moment at which it applies its start entry.
func TestInheritedTimeCountsFromTheStartEntry(t *testing.T) {
	const grace = time.Hour
	s := outsider(t)
	d := s.decider
	var before time.Duration
	var start []byte
	d.call(func() {
		before = d.now()
		start = locktable.AppendRecord(nil, d.table.Begin(before, locktable.Proposer{Stint: 1}, locktable.StartTerms{Grace: grace}))
	})
	if err := s.member.Apply([][]byte{start}); err != nil {
		t.Fatal(err)
	}
	d.call(func() {
		if !d.table.Leading() {
			t.Error("the start entry has begun no stint")
		}
		if left := d.table.GraceLeft(before); left < grace {
			t.Errorf("the grace period ends %v early", grace-left)
		}
	})
}
