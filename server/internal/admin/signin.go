package admin

import (
	"crypto/rand"
	"crypto/sha256"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"
)

// signInLifetime is how long a link that nobody has used stays valid.
const signInLifetime = 15 * time.Minute

// signInPage sends the code in its fragment to the route that redeems it.
const signInPage = "/sign-in.html"

// signInRequests need no token. They reveal nothing to a caller who lacks the code of a link.
var signInRequests = []string{"GET " + signInPage, "GET /sign-in.js", "POST /sign-in"}

// isSignIn is false for other machines, to which the token could travel in plain text.
func isSignIn(r *http.Request) bool {
	return onLoopback(r) && slices.Contains(signInRequests, r.Method+" "+r.URL.Path)
}

// signIn passes the admin token to a browser, through a link that works once. Unlike the token, the
// link may be shown on a terminal, and reach a browser's command line and history.
type signIn struct {
	mu      sync.Mutex
	code    *[sha256.Size]byte // digest; nil without a valid link
	token   string             // with which the link was requested
	expires time.Time
}

// issue replaces the previous link. The request must have proved the admin token.
func (s *signIn) issue(w http.ResponseWriter, r *http.Request) {
	code := rand.Text()
	token, _ := bearerToken(r)
	s.mu.Lock()
	s.code = new(sha256.Sum256([]byte(code)))
	s.token = token
	s.expires = time.Now().Add(signInLifetime)
	s.mu.Unlock()
	writeJSON(w, map[string]string{"path": signInPage + "#" + code})
}

// redeem answers a link's code, which is the request's body, with the admin token.
func (s *signIn) redeem(w http.ResponseWriter, r *http.Request) {
	code, _ := io.ReadAll(r.Body) // a part is a wrong code
	token, ok := s.take(string(code))
	if !ok {
		http.Error(w, "this link has been used or has expired; open the dashboard, and enter the admin token", http.StatusForbidden)
		return
	}
	writeJSON(w, map[string]string{"admin_token": token})
}

func (s *signIn) take(code string) (token string, ok bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !hasDigest(code, s.code) || !time.Now().Before(s.expires) {
		return "", false
	}
	token = s.token
	s.code = nil
	s.token = ""
	return token, true
}
