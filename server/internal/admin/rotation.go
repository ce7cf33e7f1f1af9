package admin

import (
	"context"
	"crypto/sha256"
	"net"
	"net/http"
	"slices"
)

// credential is one value of ADMIN_TOKEN.
type credential struct {
	digest [sha256.Size]byte
	valid  context.Context // ends when another token replaces this one
	revoke context.CancelFunc
}

// setToken must not run concurrently with itself.
func (a *access) setToken(token []byte) {
	digest := sha256.Sum256(token)
	previous := a.token.Load()
	if previous != nil && previous.digest == digest {
		return
	}
	valid, revoke := context.WithCancel(context.Background())
	a.token.Store(&credential{digest: digest, valid: valid, revoke: revoke})
	a.refuted.Clear()
	if previous != nil {
		previous.revoke()
	}
}

// connKey is the key of a request's net.Conn in its context.
type connKey struct{}

func withConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, connKey{}, c)
}

// serve passes a permitted request to next, and breaks off a read when the admin token is replaced. It closes the connection,
// because a regular end would pass for a complete copy. A change runs to its end, so that its caller learns the outcome.
func (a *access) serve(next http.Handler, w http.ResponseWriter, r *http.Request) {
	token := a.token.Load() // before the check, so that no replacement is missed
	if !a.permit(w, r) {
		return
	}
	conn, connected := r.Context().Value(connKey{}).(net.Conn)
	if connected && isRead(r) && !slices.Contains(public, r.URL.Path) && !slices.Contains(summaries, r.URL.Path) {
		stop := context.AfterFunc(token.valid, func() { _ = conn.Close() })
		defer stop()
	}
	next.ServeHTTP(w, r)
}
