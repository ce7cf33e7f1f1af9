package history

import "testing"

func TestFrequentViolationsDoNotHideOthers(t *testing.T) {
	var r Report
	for range 2 * maxViolations {
		r.add(DoubleHolder, "again")
	}
	r.add(StaleReleased, "once")
	if !r.Has(StaleReleased) || len(r.Violations) != maxViolations+1 {
		t.Errorf("got %d violations, want %d of one rule and one of the other", len(r.Violations), maxViolations)
	}
	if r.Count() != 2*maxViolations+1 {
		t.Errorf("counted %d violations, want %d", r.Count(), 2*maxViolations+1)
	}
}
