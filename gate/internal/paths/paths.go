// Package paths decides which requests need admission, and which one ends a visit.
//
// The danger is a request that looks open to the gate, and reaches the checkout at the shop. Servers
// disagree on dot segments, encoded slashes and some headers, so a request is open only if every
// such reading of it is.
package paths

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/ticketing-go/ticketing/gate/internal/urlpath"
)

// Numbers of the open paths that no pattern lists. Those of patterns follow.
const (
	Unprotected = 1 + iota
	Robots
	firstPattern
)

// Options are the flags from which Rules are compiled.
type Options struct {
	Open, Protect []string // patterns of paths; without Protect, the whole area is protected
	Preset        string   // adds to Open
	Done          string   // pattern of the path and query that end a visit
	UnitFlags     string   // GATE_FLAGS of the systemd unit; see asWritten
	Area          *Area
}

// Rules judge a request by its method and URL. They are safe for concurrent use.
type Rules struct {
	open, presetOpen            openList
	protect, done, presetExcept patterns
	area                        *Area
}

// Compile returns the rules, or an error that names each bad flag.
func Compile(opts Options) (*Rules, error) {
	preset, known := presets[opts.Preset]
	if opts.Preset != "" && !known {
		return nil, fmt.Errorf("unknown --preset %q: use %s", opts.Preset, strings.Join(slices.Sorted(maps.Keys(presets)), " or "))
	}
	opts = opts.asWritten()
	p := &Rules{area: opts.Area}
	var openErr, presetErr, exceptErr, protectErr, doneErr error
	p.open, openErr = compileAll(compileOpenPattern, "--open", opts.Open...)
	p.presetOpen, presetErr = compileAll(compileOpenPattern, "--preset", preset.open...)
	p.presetExcept, exceptErr = compileAll(compilePattern, "--preset", preset.except...)
	p.protect, protectErr = compileProtect(opts.Protect)
	if opts.Done != "" {
		p.done, doneErr = compileAll(compilePattern, "--done", opts.Done)
	}
	return p, errors.Join(openErr, presetErr, exceptErr, protectErr, doneErr, refuseMistakes(opts))
}

// Opening returns the number of the pattern by which u needs no admission. Some servers route an encoded slash as a slash and others
// as part of a segment, so both readings must be open.
func (p *Rules) Opening(method string, u *url.URL) (pattern int, open bool) {
	pattern = p.find(method, u.Path, u.RawQuery)
	if pattern == 0 || !urlpath.IsClean(u.Path) {
		return 0, false
	}
	if strings.Contains(u.RawPath, "%2F") || strings.Contains(u.RawPath, "%2f") {
		segmented, err := url.PathUnescape(keepSlashes.Replace(u.RawPath))
		return pattern, err == nil && p.find(method, segmented, u.RawQuery) != 0
	}
	return pattern, true
}

// OpensRoomPath reports whether a GET or POST needs no admission at a path of a room, or on an
// arbitrary page below it. The calendar may spell the path with capitals that the shop lacks.
func (p *Rules) OpensRoomPath(path string) bool {
	below := strings.TrimSuffix(path, "/") + "/page"
	return slices.ContainsFunc([]string{path, below, strings.ToLower(path), strings.ToLower(below)}, func(page string) bool {
		return p.find(http.MethodGet, page, "") != 0 || p.find(http.MethodPost, page, "") != 0
	})
}

var keepSlashes = strings.NewReplacer("%2F", "%252F", "%2f", "%252f")

// find returns the number of the first pattern that opens a decoded path, or 0.
func (p *Rules) find(method, decoded, query string) int {
	if i := p.open.index(method, decoded, query); i >= 0 {
		return firstPattern + i
	}
	if i := p.presetOpen.index(method, decoded, query); i >= 0 && !p.presetExcept.match(decoded, query) {
		return firstPattern + len(p.open) + i
	}
	if !p.area.Covers(decoded) {
		return Unprotected
	}
	if len(p.protect) > 0 && !p.protect.match(decoded, query) {
		return Unprotected
	}
	return 0
}

// ClosingHeader returns the name of a header by which a shop may route a request off the open list, or "". Front proxies send some of
// these headers themselves, and a forward-auth check cannot remove them.
func (p *Rules) ClosingHeader(method string, u *url.URL, header http.Header) string {
	if name := overridingHeader(method, header); name != "" {
		method = unknownMethod
		if _, open := p.Opening(method, u); !open {
			return name
		}
	}
	for name, values := range header {
		switch CGIName(name) {
		case "script-name", "x-script-name": // gunicorn and others cut this prefix from the path
			return name
		case "x-original-url", "x-original-uri", "x-rewrite-url", "path-info":
			if slices.ContainsFunc(values, func(target string) bool { return p.closes(method, target) }) {
				return name
			}
		}
	}
	return ""
}

// closes reports whether a request target is malformed or needs admission.
func (p *Rules) closes(method, target string) bool {
	u, err := url.ParseRequestURI(target)
	if err != nil || !WellFormed(target, u) {
		return true
	}
	_, open := p.Opening(method, u)
	return !open
}

// IsDone reports whether u is the URL that ends a visit.
func (p *Rules) IsDone(u *url.URL) bool {
	if len(p.done) == 0 {
		return false
	}
	subject := u.Path
	if u.RawQuery != "" {
		subject += "?" + u.RawQuery
	}
	return p.done[0].MatchString(subject) && urlpath.IsClean(u.Path)
}

// WellFormed reports whether a request target, as sent and as parsed, names a path. Servers disagree on where a path with a # ends.
func WellFormed(target string, u *url.URL) bool {
	return strings.HasPrefix(u.Path, "/") && !strings.Contains(target, "#")
}

// CGIName normalizes a header's name. CGI and WSGI read an underscore as a hyphen.
func CGIName(name string) string { return strings.ReplaceAll(strings.ToLower(name), "_", "-") }
