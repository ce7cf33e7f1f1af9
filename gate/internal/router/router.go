// Package router decides which room a request belongs to. It knows the rooms only by their paths.
//
// A gate forwards a path as it came, and the shop's servers may normalize it: many serve
// /club/jazz/../rock/ from /club/rock/. If the router read that path differently, a pass for jazz
// would buy rock tickets. So it does not guess which server it faces. It names a room only if no
// reading of the path leads into another, and otherwise calls the request ambiguous.
//
// Paths match decoded, by whole segments, in any letter case.
package router

import (
	"errors"
	"strings"
	"unicode"

	"github.com/ticketing-go/ticketing/gate/internal/urlpath"
)

// NoRoom is the result for a request that no server would take to any room.
const NoRoom = -1

// ErrAmbiguousPath means that servers disagree on the room of a path.
var ErrAmbiguousPath = errors.New("the path may belong to more than one room")

// Router finds the room of a request. It is safe for concurrent use.
type Router struct{ root *node }

// node stands for a path. Its children are keyed by their folded segment.
type node struct {
	room     int
	children map[string]*node
}

func newNode() *node { return &node{room: NoRoom, children: map[string]*node{}} }

// New returns a router whose results are indexes into rooms, each of which is a list of paths.
// Every path must pass CheckPath, and no two rooms may Overlap.
func New(rooms ...[]string) *Router {
	root := newNode()
	for room, paths := range rooms {
		for _, path := range paths {
			root.add(segments(path)).room = room
		}
	}
	return &Router{root}
}

func (n *node) add(segments []string) *node {
	for _, segment := range segments {
		if n.children[segment] == nil {
			n.children[segment] = newNode()
		}
		n = n.children[segment]
	}
	return n
}

// IsWholeSite reports whether one room has the path /, so that no request is ambiguous.
func (r *Router) IsWholeSite() bool { return r.root.room != NoRoom }

// Path returns the room of a decoded path, or NoRoom. Its only error is ErrAmbiguousPath, which
// comes with NoRoom.
func (r *Router) Path(decoded string) (room int, err error) {
	if r.IsWholeSite() {
		return r.root.room, nil
	}
	path := withoutSession(decoded)
	if !urlpath.IsClean(path) && mayClimb(path) {
		return NoRoom, ErrAmbiguousPath
	}
	// Since the path cannot climb, every reading begins with the segments that have matched.
	last, rest := r.root.descend(path)
	if last.room == NoRoom && last.mayLeadToRoom(rest) {
		return NoRoom, ErrAmbiguousPath
	}
	return last.room, nil
}

// descend follows a path until it enters a room or leaves the tree. It returns the last node, and
// the segments that follow it.
func (n *node) descend(path string) (last *node, rest string) {
	rest = strings.TrimPrefix(path, "/")
	for n.room == NoRoom {
		segment, after, _ := strings.Cut(rest, "/")
		child := n.children[fold(segment)]
		if child == nil {
			break
		}
		n, rest = child, after
	}
	return n, rest
}

// fold maps a segment to one spelling for all letter cases. The detour through upper case also
// joins letters such as the dotless i and the long s with their ASCII twins, as some servers do.
func fold(segment string) string {
	return strings.Map(func(c rune) rune { return unicode.ToLower(unicode.ToUpper(c)) }, segment)
}
