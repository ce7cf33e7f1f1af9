package gate

import (
	"container/list"
	"net/http"
	"sync"
	"time"
)

// strangers bounds the forwarded requests of those who are not admitted. At the limit, a new request displaces the oldest one whose
// body is still arriving, so that slow uploads cannot lock out a payment webhook.
type strangers struct {
	allowance

	mu      sync.Mutex
	uploads list.List // of *strangerUpload, oldest first
}

type strangerUpload struct {
	body      *upload
	conn      *http.ResponseController
	displaced bool // its share of the allowance has gone to another request; with strangers.mu
}

// enter reports whether a request may be forwarded. If so, its handler must call leave before it returns. body may be nil.
func (s *strangers) enter(w http.ResponseWriter, body *upload) (leave func(), ok bool) {
	ok = s.take()
	if !ok {
		ok = s.displace()
	}
	if !ok || body == nil {
		return s.release, ok
	}
	u := &strangerUpload{body: body, conn: http.NewResponseController(w)}
	s.mu.Lock()
	defer s.mu.Unlock()
	element := s.uploads.PushBack(u)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.uploads.Remove(element) // unless displace has
		if !u.displaced {
			s.release()
		}
	}, true
}

// displace fails the oldest incomplete upload, and reports whether there was one.
func (s *strangers) displace() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for s.uploads.Len() > 0 {
		oldest := s.uploads.Remove(s.uploads.Front()).(*strangerUpload)
		if oldest.body.complete.Load() {
			continue
		}
		oldest.displaced = true
		// The read comes last: it wakes the handler, which sets a write deadline of its own for the 400.
		_ = oldest.conn.SetWriteDeadline(time.Now())
		_ = oldest.conn.SetReadDeadline(time.Now())
		return true
	}
	return false
}
