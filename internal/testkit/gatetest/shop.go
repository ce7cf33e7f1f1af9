// Package gatetest provides a stand-in shop for tests of the gate and of the proxies in front of it.
package gatetest

import (
	"crypto/sha1"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/http"
	"slices"
	"sync"
)

// Patterns for a gate in front of a Shop.
const (
	Open = `/(static/|webhook$|favicon\.ico$)`
	Done = `/thanks\?order=`
)

// Request is a request that reached a Shop.
type Request struct {
	Method, URI, Host string
	Header            http.Header
}

// Shop is an http.Handler that sells without limit, and records every request. Each page names itself in its h1.
//
//	GET  /                 "Shop", and any other path; #add posts to /cart
//	POST /cart             redirects to /checkout
//	GET  /checkout         "Checkout"; #pay posts the field name to /order
//	POST /order            records an order, and redirects to /thanks?order=N
//	GET  /thanks           "Thank you"
//	GET  /static/shop.css  a stylesheet that any cache may keep
//	POST /webhook          204
//	POST /upload           responds with the length of the body
//	GET  /socket           a WebSocket that echoes one short message after another
//	     /echo             responds with the Request as JSON
//
// Pages are marked public, so that a test can see the gate mark them private.
type Shop struct {
	routes *http.ServeMux

	mu       sync.Mutex
	requests []Request
	orders   []string
}

// NewShop returns a shop without orders.
func NewShop() *Shop {
	s := &Shop{routes: http.NewServeMux()}
	s.routes.Handle("/", page("Shop", `<form method="post" action="/cart"><button id="add">Add a ticket</button></form>`))
	s.routes.Handle("POST /cart", http.RedirectHandler("/checkout", http.StatusSeeOther))
	s.routes.Handle("GET /checkout", page("Checkout", `<form method="post" action="/order"><input name="name"><button id="pay">Pay</button></form>`))
	s.routes.HandleFunc("POST /order", s.order)
	s.routes.Handle("GET /thanks", page("Thank you", ""))
	s.routes.HandleFunc("GET /static/shop.css", func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/css")
		w.Header().Set("Cache-Control", "public, max-age=3600")
		fmt.Fprint(w, "body { font-family: sans-serif }")
	})
	s.routes.HandleFunc("POST /webhook", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) })
	s.routes.HandleFunc("POST /upload", func(w http.ResponseWriter, r *http.Request) {
		n, _ := io.Copy(io.Discard, r.Body) // a failure shows as a short count
		fmt.Fprint(w, n)
	})
	s.routes.HandleFunc("GET /socket", echoSocket)
	s.routes.HandleFunc("/echo", func(w http.ResponseWriter, r *http.Request) { _ = json.NewEncoder(w).Encode(describe(r)) })
	return s
}

func describe(r *http.Request) Request {
	return Request{r.Method, r.RequestURI, r.Host, r.Header.Clone()}
}

// ServeHTTP implements http.Handler.
func (s *Shop) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	s.requests = append(s.requests, describe(r))
	s.mu.Unlock()
	s.routes.ServeHTTP(w, r)
}

// Requests returns the requests so far, in order of arrival.
func (s *Shop) Requests() []Request {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.requests)
}

// Orders returns the name of each order so far.
func (s *Shop) Orders() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Clone(s.orders)
}

func (s *Shop) order(w http.ResponseWriter, r *http.Request) {
	name := r.PostFormValue("name")
	s.mu.Lock()
	s.orders = append(s.orders, name)
	number := len(s.orders)
	s.mu.Unlock()
	http.Redirect(w, r, fmt.Sprint("/thanks?order=", number), http.StatusSeeOther)
}

func page(heading, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html; charset=utf-8")
		w.Header().Set("Cache-Control", "public, max-age=0, s-maxage=60")
		fmt.Fprintf(w, `<!doctype html><title>Stand-in shop</title><link rel="icon" href="data:,"><link rel="stylesheet" href="/static/shop.css">`+
			`<h1>%s</h1>%s`, html.EscapeString(heading), body)
	}
}

// echoSocket speaks enough of RFC 6455 for unfragmented messages of up to 125 bytes.
func echoSocket(w http.ResponseWriter, r *http.Request) {
	conn, stream, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer conn.Close()
	accept := sha1.Sum([]byte(r.Header.Get("Sec-WebSocket-Key") + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11"))
	fmt.Fprintf(conn, "HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: Upgrade\r\nSec-WebSocket-Accept: %s\r\n\r\n",
		base64.StdEncoding.EncodeToString(accept[:]))
	for {
		var head [6]byte // opcode, length and mask
		if _, err := io.ReadFull(stream, head[:]); err != nil {
			return
		}
		message := make([]byte, head[1]&0x7f)
		if _, err := io.ReadFull(stream, message); err != nil {
			return
		}
		for i := range message {
			message[i] ^= head[2+i%4]
		}
		if _, err := conn.Write(append([]byte{head[0], byte(len(message))}, message...)); err != nil {
			return
		}
	}
}
