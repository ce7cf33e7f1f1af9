package main

import (
	"context"
	"net/http"
	"net/http/httputil"
	"net/url"
)

// serveConstantJSON answers every HTTP request like a poll of a waiting reservation, until ctx ends.
func serveConstantJSON(ctx context.Context, addr string) error {
	body := []byte(`{"id":"000000000000000000000000000000000007","serial":"1798162506000088","state":"waiting","ahead":1412,"poll_after_seconds":10}`)
	return serveHTTP(ctx, addr, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusAccepted)
		_, _ = w.Write(body)
	}))
}

// serveProxy forwards every request until ctx ends. It keeps its connections, without which it would mostly measure dialing.
func serveProxy(ctx context.Context, addr, upstream string) error {
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: upstream})
	proxy.Transport = &http.Transport{MaxIdleConnsPerHost: 1024}
	return serveHTTP(ctx, addr, proxy)
}

func serveHTTP(ctx context.Context, addr string, handler http.Handler) error {
	server := &http.Server{Addr: addr, Handler: handler}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	if err := server.ListenAndServe(); ctx.Err() == nil {
		return err
	}
	return nil
}
