package httpapi

import "net/http"

// Embed returns the API of a standalone node as a handler without a listener. cfg.Addr must be empty. Stop ends its long polls and streams.
func Embed(cfg Config, backend Backend) (*API, http.Handler) {
	a, _ := Listen(cfg, backend) // only binding an address can fail
	a.mux = a.routes()
	a.SetLeader(Leader{Self: true})
	return a, http.HandlerFunc(a.serve)
}
