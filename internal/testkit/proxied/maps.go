package proxied

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"sync/atomic"
)

const maxPostBytes = 900_000 // of one part of a seat map

// CountRequests lets a program ask how many seat maps it has posted, and how many it has read and how many carts it has created
// without a stream: GET /counts returns the three numbers. The test fails if a post is too large.
//
// The first posts, as many as forgotten says, return an ID that the server does not know, as if it had restarted since.
func (s *Shop) CountRequests(forgotten int64) {
	var posts, reads, creations atomic.Int64
	s.Routes.HandleFunc("POST /v1/maps", func(w http.ResponseWriter, r *http.Request) {
		if r.ContentLength < 0 || r.ContentLength > maxPostBytes {
			s.T.Errorf("a post has %d bytes, want at most %d", r.ContentLength, maxPostBytes)
		}
		if posts.Add(1) > forgotten {
			s.Forward.ServeHTTP(w, r)
			return
		}
		s.forwardWithUnknownID(w, r)
	})
	for route, count := range map[string]*atomic.Int64{"GET /v1/maps/{id}": &reads, "PUT /v1/reservations/{id}": &creations} {
		s.Routes.HandleFunc(route, func(w http.ResponseWriter, r *http.Request) {
			count.Add(1)
			s.Forward.ServeHTTP(w, r)
		})
	}
	s.Routes.HandleFunc("GET /counts", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, "posts=%d reads=%d creations=%d", posts.Load(), reads.Load(), creations.Load())
	})
}

var mapID = regexp.MustCompile(`"id":"[^"]*"`)

func (s *Shop) forwardWithUnknownID(w http.ResponseWriter, r *http.Request) {
	response := httptest.NewRecorder()
	s.Forward.ServeHTTP(response, r)
	unknown := fmt.Appendf(nil, `"id":"%s"`, bytes.Repeat([]byte("0"), 64))
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(response.Code)
	_, _ = w.Write(mapID.ReplaceAll(response.Body.Bytes(), unknown)) // the program's output shows whether it arrived
}

// ShortenMaps answers a post of two keys in full, and each read by ID with one letter.
func (s *Shop) ShortenMaps() {
	s.Answer("POST /v1/maps", `{"id":"short","states":"ff"}`)
	s.Answer("GET /v1/maps/short", `{"id":"short","states":"f"}`)
}

// RefuseFirstCreation answers the first creation of the reservation "cart" with a conflict, as if that cart had ended just after.
func (s *Shop) RefuseFirstCreation() {
	var hasRefused atomic.Bool
	s.Routes.HandleFunc("PUT /v1/reservations/cart", func(w http.ResponseWriter, r *http.Request) {
		if hasRefused.Swap(true) {
			s.Forward.ServeHTTP(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/problem+json")
		w.WriteHeader(http.StatusConflict)
		_, _ = io.WriteString(w, `{"code":"conflict"}`) // the program's output shows whether it arrived
	})
}
