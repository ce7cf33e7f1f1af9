package server

import (
	"cmp"
	"time"

	"github.com/ticketing-go/ticketing/internal/httpapi"
)

// progress holds when a request of the HTTP API has reached each stage on the leader, by the decider's clock. 0: it has not.
type progress struct {
	arrived   time.Duration
	inTouch   time.Duration // this node has heard from a quorum
	submitted time.Duration // to the lock table
}

// delays divides the time until now among the stages, without the wait that the request has asked for.
func (p progress) delays(now, wait time.Duration) *httpapi.Delays {
	inTouch := cmp.Or(p.inTouch, now)
	submitted := cmp.Or(p.submitted, now)
	return httpapi.Delays{Leader: inTouch - p.arrived, Table: submitted - inTouch, Commit: max(0, now-submitted-wait)}.IfNotable()
}
