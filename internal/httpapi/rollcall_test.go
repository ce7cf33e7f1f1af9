package httpapi

import (
	"context"
	"testing"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// A leader up to 1.21.0 sees only Load. It would crash without one, and would take any other for a report on the shop.
func TestARollCallIsABlindReportToAnEarlierLeader(t *testing.T) {
	leader := func(_ context.Context, r *Request) Result {
		if r.Load == nil || *r.Load != (locktable.LoadReport{Blind: true}) {
			t.Errorf("the leader gets the report %+v", r.Load)
		}
		return Result{Outcome: Done, Admission: &Admission{}}
	}
	c := newClient(t, startAPI(t, leader).Addr())
	c.do(`POST /v1/semaphores/door/load {"responses":0,"seconds":0,"failures":0,"gate":"a.b"}`).want(200)
}
