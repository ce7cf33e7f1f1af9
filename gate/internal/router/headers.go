package router

import (
	"errors"
	"net/http"
	"net/url"
	"slices"
	"unicode"
)

// Errors of a request whose headers make it ambiguous.
var (
	ErrPrefixHeader = errors.New("a Script-Name header may lead to another room")
	ErrTargetHeader = errors.New("a header such as X-Original-URL names a path of another room")
)

var (
	// prefixHeaders name a prefix that some servers cut from the path.
	prefixHeaders = []string{"script-name", "x-script-name"}
	// targetHeaders replace the path in some frameworks. Front proxies send them too.
	targetHeaders = []string{"x-original-url", "x-original-uri", "x-rewrite-url", "path-info"}
)

// Request is Path for a request whose headers the shop may route by as well. An error comes with
// NoRoom, and means that the request is ambiguous.
func (r *Router) Request(decoded string, header http.Header) (room int, err error) {
	room, err = r.Path(decoded)
	if err != nil || r.IsWholeSite() {
		return room, err
	}
	leadsElsewhere := func(target string) bool { return r.leadsElsewhere(target, room) }
	for name, values := range header {
		switch {
		case spellsAny(name, prefixHeaders):
			return NoRoom, ErrPrefixHeader
		case spellsAny(name, targetHeaders) && slices.ContainsFunc(values, leadsElsewhere):
			return NoRoom, ErrTargetHeader
		}
	}
	return room, nil
}

// leadsElsewhere reports whether a request target may lie in another room than this one.
func (r *Router) leadsElsewhere(target string, room int) bool {
	u, err := url.ParseRequestURI(target)
	if err != nil || u.Opaque != "" {
		return true
	}
	other, err := r.Path(u.Path)
	return err != nil || (other != NoRoom && other != room)
}

func spellsAny(name string, known []string) bool {
	return slices.ContainsFunc(known, func(want string) bool { return spells(name, want) })
}

// spells reports whether a shop may read a header's name as want, which is in lower case. CGI reads
// an underscore as a hyphen, and some servers do so with any punctuation.
func spells(name, want string) bool {
	if len(name) != len(want) {
		return false
	}
	for i, c := range name {
		if !unicode.IsLetter(c) && !unicode.IsDigit(c) {
			c = '-'
		}
		if unicode.ToLower(c) != rune(want[i]) {
			return false
		}
	}
	return true
}
