package gate

import (
	"errors"
	"io"
	"net/http"
	"time"
)

// uploadGrace is how long a request's body may take although a room goes on meanwhile. A restart
// allows as much.
const uploadGrace = drainTimeout

var errOvertaken = errors.New("a room has gone on during the upload")

// guardedUpload is a body that cannot last into a room for which its client has not waited. A shop
// acts at the last byte, so a client could otherwise begin its order before the room goes on, and
// complete it at the opening.
type guardedUpload struct {
	io.ReadCloser

	season   *season
	phase    *phase // in which the request arrived
	room     string // empty outside the rooms
	graceEnd time.Time
}

// guardUpload returns the request that k is to serve in this phase.
func (s *season) guardUpload(k keeper, p *phase, r *http.Request) *http.Request {
	if r.ContentLength == 0 {
		return r
	}
	guarded := *r // net/http inspects the original's body
	guarded.Body = &guardedUpload{
		ReadCloser: r.Body, season: s, phase: p, room: k.roomName(), graceEnd: s.base.cfg.Now().Add(uploadGrace),
	}
	return &guarded
}

// Read implements io.Reader. It checks after reading, because the client decides when that ends.
func (u *guardedUpload) Read(b []byte) (int, error) {
	n, err := u.ReadCloser.Read(b)
	if u.season.base.cfg.Now().Before(u.graceEnd) {
		return n, err
	}
	now := u.season.phase()
	if now != u.phase && findRoom(now.rooms, u.room) == nil && now.protectsMoreThan(u.phase) {
		return 0, errOvertaken
	}
	return n, err
}
