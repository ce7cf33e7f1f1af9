package main

import (
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// Real servers with default settings queue more than MAX_TOTAL_WAITERS, grant in order, and take all back after a leader's death.
func TestWaiters(t *testing.T) {
	slow.Test(t) // builds the daemon and starts a cluster
	c, r := command{scale: quick, only: "waiters"}, newReport(false)
	if err := c.build(t.Context(), t.TempDir()); err != nil {
		t.Fatal(err)
	}
	for _, part := range []func(*report, int) error{c.waiters, c.waitersReturn} {
		if err := part(r, 0); err != nil {
			t.Fatal(err)
		}
	}
	for _, row := range r.rows {
		if row.figure == onOneKey.overtaking.figure && row.products[0] != 0 {
			t.Errorf("%s: %v grants out of order", row.load, row.products[0])
		}
	}
}
