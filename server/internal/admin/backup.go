package admin

import (
	"io"
	"log/slog"
	"net/http"
	"sync"
)

// backups serves GET /backup. The receiver verifies and compresses the copy, which spares the
// node's memory and CPU.
type backups struct {
	access *access
	write  func(io.Writer) error // nil without a data directory
	ready  func() (ok bool, reason string)
	log    *slog.Logger

	awaitCurrent func() error // may be nil

	sending sync.Mutex
}

// ServeHTTP refuses a node without an admin token even on loopback, because other users of the host
// cannot read the data directory either.
func (b *backups) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !b.access.given {
		http.Error(w, "a backup needs the admin token; set ADMIN_TOKEN on the node", http.StatusForbidden)
		return
	}
	if !b.access.prove(w, r) {
		return
	}
	if b.write == nil {
		http.Error(w, "this node stores nothing, because DATA_DIR is off", http.StatusConflict)
		return
	}
	if ok, reason := b.ready(); !ok {
		http.Error(w, "this node is not ready, so its state may be old: "+reason, http.StatusServiceUnavailable)
		return
	}
	free := b.sending.TryLock()
	if !free {
		http.Error(w, "this node is sending another backup; retry", http.StatusServiceUnavailable)
		return
	}
	defer b.sending.Unlock()
	if b.awaitCurrent != nil {
		if err := b.awaitCurrent(); err != nil {
			http.Error(w, "this node's state may be old: "+err.Error(), http.StatusServiceUnavailable)
			return
		}
	}

	w.Header().Set("Content-Type", "application/x-tar")
	if r.Method == http.MethodHead {
		return
	}
	if err := b.write(lasting(w)); err != nil {
		b.log.Warn("cannot send a backup", "remote", r.RemoteAddr, "error", err)
		panic(http.ErrAbortHandler) // a regular end would pass for a complete copy
	}
	b.log.Info("backup sent", "remote", r.RemoteAddr)
}
