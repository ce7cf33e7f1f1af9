package locktable_test

import "testing"

func TestEveryMemberDerivesTheLeadersRevision(t *testing.T) {
	g := newGoldenSale()
	replica, restored := newSaleTable(roomy), newSaleTable(roomy)
	replica.Lose(0)
	for _, b := range g.log {
		commit(t, replica.Table, b)
	}
	if replica.Revision() != g.Revision() || g.Revision() >= 1<<53 {
		t.Errorf("the leader has revision %d, and a follower %d", g.Revision(), replica.Revision())
	}
	must(restored.Restore(0, replica.Snapshot(nil)) == nil, "the snapshot was rejected")
	if got := restored.Revision(); got == newSaleTable(roomy).Revision() {
		t.Errorf("a restored member has the revision of an empty one, %d", got)
	}
}
