package gate

import (
	"net/url"

	"github.com/ticketing-go/ticketing/internal/router"
)

// area is the part of a site that belongs to one of several rooms. A nil area is the whole site.
type area struct {
	name   string // by which the room's pages poll
	paths  []string
	router *router.Router
}

func newArea(name string, paths []string) *area {
	return &area{name: name, paths: paths, router: router.New(paths)}
}

// covers reports whether a decoded path certainly lies in the area.
func (a *area) covers(decoded string) bool {
	if a == nil {
		return true
	}
	room, _ := a.router.Path(decoded) // an error comes with NoRoom
	return room != router.NoRoom
}

func (a *area) homePage() string {
	if a == nil {
		return "/"
	}
	return (&url.URL{Path: a.paths[0]}).EscapedPath()
}

func (a *area) roomName() string {
	if a == nil {
		return ""
	}
	return a.name
}
