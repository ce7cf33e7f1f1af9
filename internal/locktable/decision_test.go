package locktable_test

import (
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// startAwaitingControls returns a table that has started 9 s ago, with three waiters and a patience of 10 s.
func startAwaitingControls(t *testing.T) *saleTable {
	s := newSaleTable(roomy)
	s.play("op sets door capacity=9 open-at=1s")
	s.crowd(0, 3)
	state := s.Snapshot(nil)
	limits := roomy
	limits.ControlsPatience = 10 * time.Second
	s.Table = locktable.New(limits, 1, sinkFunc(quiet))
	must(s.Restore(s.now, state) == nil, "the snapshot does not open")
	s.SetWitness(s)
	s.lead()

	s.run(9 * time.Second)
	if len(s.grants) != 0 {
		t.Errorf("%d grants during the wait", len(s.grants))
	}
	return s
}

func TestTheWaitForControlsEnds(t *testing.T) {
	for name, end := range map[string]func(*saleTable){
		"with a change":     func(s *saleTable) { s.play("op sets side capacity=1") },
		"with the patience": func(s *saleTable) { s.run(time.Second) },
	} {
		s := startAwaitingControls(t)
		end(s)
		s.run(100 * time.Millisecond)
		if len(s.grants) != 3 {
			t.Errorf("%s: %d grants", name, len(s.grants))
		}
	}
}
