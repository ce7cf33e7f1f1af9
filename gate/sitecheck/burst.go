package sitecheck

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/ticketing-go/ticketing/gate/internal/echo"
	"github.com/ticketing-go/ticketing/gate/internal/ticket"
)

const (
	// The burst resembles an office whose buyers arrive together. Each connection sends two series.
	burstConnections = 8
	seriesRequests   = 5
	// minBlocked is the number of blocked requests that is no accident.
	minBlocked = 4
)

// admittedLookalike matches the pattern by which proxies choose the reserved gate. It admits nobody.
var admittedLookalike = ticket.CookieName + "_00000000=" + strings.Repeat("B", 54)

// sendBurst returns the echoes for requests that look like the crowd's, and like admitted buyers'.
// Each connection sends both kinds, so that balancing by connection does not look like a reserved gate.
func (s *site) sendBurst(ctx context.Context) (crowd, admitted []*response) {
	var ofCrowd, ofAdmitted [burstConnections][]*response
	var running sync.WaitGroup
	for i := range burstConnections {
		running.Go(func() { // until ctx ends, at the latest
			c := s.newClient()
			defer c.close()
			ofCrowd[i] = s.sendSeries(ctx, c, "")
			ofAdmitted[i] = s.sendSeries(ctx, c, admittedLookalike+"; ")
		})
	}
	running.Wait()
	return slices.Concat(ofCrowd[:]...), slices.Concat(ofAdmitted[:]...)
}

// sendSeries takes each gate's cookie to the next one. It stops at the first request that reaches no
// gate, so as not to provoke a ban, and at the first failed probe of the door, which takes seconds.
func (s *site) sendSeries(ctx context.Context, c *client, cookiePrefix string) (series []*response) {
	cookie := s.login.cookieFor(s.home)
	for range seriesRequests {
		uri := echoURI(s.home)
		if !s.doorHasFailed {
			uri = doorURI(s.home)
		}
		r := c.get(ctx, uri, headers{echo.CodeHeader: s.sealed, "Cookie": cookiePrefix + cookie})
		series = append(series, r)
		if !r.isEcho() || r.hasDoorFault() {
			break
		}
		cookie = cmp.Or(r.cookieFor(s.home), cookie)
	}
	return series
}

func judgeRateLimit(burst []*response) verdict {
	var blocked, lost []*response
	for _, r := range burst {
		switch {
		case r.isEcho():
		case r.isOutage():
			lost = append(lost, r)
		default:
			blocked = append(blocked, r)
		}
	}
	const format = "%d of %d quick requests for /.gate/ reach no gate, and one gets %v"
	switch {
	case len(blocked) > 0:
		return failOrWarn(len(blocked) >= minBlocked, format, len(blocked), len(burst), blocked[0]).advise(cureRoute)
	case len(lost) > 0:
		return warn(format, len(lost), len(burst), lost[0]).advise(cureRepeat)
	}
	return ok("%d quick requests for /.gate/ all reach a gate", len(burst))
}

func (s *site) judgeGates(burst []*response) verdict {
	for _, r := range burst {
		switch seen := r.echo.Seen; {
		case !r.isEcho(): // judgeRateLimit reports it
		case seen == nil:
			return s.explainRejection(r)
		case seen.ForeignCookie:
			return foreignCookie
		}
	}
	if v := judgeDoorAtEachGate(burst); v.status != OK {
		return v
	}
	gates := len(gatesOf(burst))
	switch gates {
	case 0:
		return warn("not checked: no gate has answered").advise(cureRepeat)
	case 1:
		return ok("one gate has answered")
	}
	return ok("%d gates have answered, and share their secret", gates)
}

func judgeReservedGate(crowd, admitted []*response) verdict {
	ofCrowd, ofAdmitted := gatesOf(crowd), gatesOf(admitted)
	for gate := range ofAdmitted {
		if ofCrowd[gate] {
			return ok("no gate is reserved for admitted buyers, which only a large sale needs")
		}
	}
	if slices.ContainsFunc(slices.Concat(crowd, admitted), func(r *response) bool { return !r.isEcho() }) {
		return warn("not checked: some requests have reached no gate").advise(cureRepeat)
	}
	return ok("admitted buyers reach a reserved gate")
}

func gatesOf(responses []*response) map[string]bool {
	gates := map[string]bool{}
	for _, r := range responses {
		if r.echo.Seen != nil {
			gates[r.echo.Seen.Gate] = true
		}
	}
	return gates
}
