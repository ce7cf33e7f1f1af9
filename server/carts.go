package server

import "github.com/ticketing-go/ticketing/internal/httpapi"

// cartCounts are the figures behind the dashboard's share of refused carts. They are used with the turn.
type cartCounts struct{ creations, refusals uint64 }

func (c *cartCounts) count(r *httpapi.Request, outcome httpapi.Outcome) {
	if r.Op != httpapi.Create || r.Semaphore != "" {
		return
	}
	switch outcome {
	case httpapi.Unavailable:
		c.creations++
		c.refusals++
	case httpapi.Held, httpapi.Offered, httpapi.Waiting:
		c.creations++
	}
}
