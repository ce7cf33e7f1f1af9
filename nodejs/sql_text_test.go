package nodejs

import "testing"

func TestStatementsThatEndATransaction(t *testing.T) {
	if out, log := newShop(t).Run("testdata/sql-text.mjs"); out != "ok\n" {
		t.Errorf("the program printed %q and %s", out, log)
	}
}
