package main

import (
	"context"
	"net/http"
)

// serveConstantJSON answers every HTTP request like a poll of a waiting reservation, until ctx ends.
func serveConstantJSON(ctx context.Context, addr string) error {
	body := []byte(`{"id":"000000000000000000000000000000000007","serial":"1798162506000088","state":"waiting","ahead":1412,"poll_after_seconds":10}`)
	server := &http.Server{Addr: addr, Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusAccepted)
		_, _ = w.Write(body)
	})}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	if err := server.ListenAndServe(); ctx.Err() == nil {
		return err
	}
	return nil
}
