package paths

import (
	"net/url"
	"slices"

	"github.com/ticketing-go/ticketing/gate/internal/router"
)

// Area is the part of a site that belongs to one of several rooms. A nil Area is the whole site.
type Area struct {
	name   string // by which the room's pages poll
	paths  []string
	router *router.Router
}

// NewArea returns the area of the named room, which has at least one path.
func NewArea(name string, paths []string) *Area {
	return &Area{name: name, paths: paths, router: router.New(paths)}
}

// Covers reports whether a decoded path certainly lies in the area.
func (a *Area) Covers(decoded string) bool {
	if a == nil {
		return true
	}
	room, _ := a.router.Path(decoded) // an error comes with NoRoom
	return room != router.NoRoom
}

// HomePage returns the escaped path of the area's first page.
func (a *Area) HomePage() string {
	if a == nil {
		return "/"
	}
	return (&url.URL{Path: a.paths[0]}).EscapedPath()
}

// RoomName is empty for the whole site.
func (a *Area) RoomName() string {
	if a == nil {
		return ""
	}
	return a.name
}

// HasPathsOf reports whether two rooms list the same paths.
func (a *Area) HasPathsOf(other *Area) bool { return slices.Equal(a.paths, other.paths) }
