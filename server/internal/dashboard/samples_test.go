package dashboard

import (
	"slices"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// A leader's first row has no counts of its own, but it has the replicated totals.
func TestTheFirstRowOfALeaderHasSamples(t *testing.T) {
	n := Numbers{MissedOffers: 2, Busiest: SamplesOf([]locktable.SemaphoreView{{
		Name: "door", Waiting: 1, Held: 2, Offered: 3, Granted: 40, MissedOffers: 5, Funnel: locktable.Funnel{Arrived: 60, Admitted: 32},
	}})}
	want := []Sample{{Name: "door", Waiting: 1, Held: 2, Offered: 3, Granted: 40, MissedOffers: 5, Arrived: 60, Admitted: 32}}
	var m meter
	if row := m.row(1, &n); !slices.Equal(row.Samples, want) || row.MissedOffers != 0 {
		t.Errorf("got %+v", row)
	}
	n.MissedOffers = 9
	if row := m.row(2, &n); row.MissedOffers != 7 {
		t.Errorf("%d offers missed in the second, want 7", row.MissedOffers)
	}
}
