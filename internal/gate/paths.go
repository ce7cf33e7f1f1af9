package gate

import (
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/url"
	"path"
	"regexp"
	"slices"
	"strings"
	"unicode"
)

// patterns is a list of regular expressions, each anchored at the start.
type patterns []*regexp.Regexp

func compilePatterns(flag string, sources ...string) (patterns, error) {
	var list patterns
	for _, source := range sources {
		if source == "" {
			return nil, fmt.Errorf("%s is empty, which would match every path", flag)
		}
		// Compiling the source alone first rejects a)|(b, which would escape the anchor.
		alone, err := regexp.Compile(source)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", flag, err)
		}
		anchored, err := regexp.Compile(`^(?:` + source + `)`)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", flag, err)
		}
		// A pattern that can never match would silently block a webhook, or leave a sale unprotected.
		if prefix, _ := alone.LiteralPrefix(); prefix != "" && prefix[0] != '/' {
			return nil, fmt.Errorf("%s %q can never match: patterns match a path from its leading /", flag, source)
		}
		list = append(list, anchored)
	}
	return list, nil
}

// compileProtect matches each pattern in any letter case too, because Express, ASP.NET and others route /Tickets like /tickets. The
// pattern as written stays in the list, since ignoring case narrows a class such as [^a-z].
func compileProtect(sources []string) (patterns, error) {
	list, err := compilePatterns("--protect", sources...)
	if err != nil {
		return nil, err
	}
	for _, source := range sources {
		anyCase, err := compilePatterns("--protect", "(?i)"+source)
		if err != nil {
			return nil, err
		}
		list = append(list, anyCase...)
	}
	return list, nil
}

func (p patterns) match(s string) bool {
	for _, pattern := range p {
		if pattern.MatchString(s) {
			return true
		}
	}
	return false
}

// paths holds the rules that depend on the URL alone.
type paths struct {
	open, protect, done      patterns
	presetOpen, presetExcept patterns
}

func compilePaths(cfg *Config) (paths, error) {
	preset, known := presets[cfg.Preset]
	if cfg.Preset != "" && !known {
		return paths{}, fmt.Errorf("unknown --preset %q: use %s", cfg.Preset, strings.Join(slices.Sorted(maps.Keys(presets)), " or "))
	}
	var p paths
	var openErr, presetErr, exceptErr, protectErr, doneErr error
	p.open, openErr = compilePatterns("--open", cfg.Open...)
	p.presetOpen, presetErr = compilePatterns("--preset", preset.open...)
	p.presetExcept, exceptErr = compilePatterns("--preset", preset.except...)
	p.protect, protectErr = compileProtect(cfg.Protect)
	if cfg.Done != "" {
		p.done, doneErr = compilePatterns("--done", cfg.Done)
	}
	return p, errors.Join(openErr, presetErr, exceptErr, protectErr, doneErr)
}

// isOpen reports whether a decoded path needs no admission.
func (p *paths) isOpen(decoded string) bool {
	unprotected := len(p.protect) > 0 && !p.protect.match(decoded)
	inPreset := p.presetOpen.match(decoded) && !p.presetExcept.match(decoded)
	return (unprotected || inPreset || p.open.match(decoded)) && isClean(decoded)
}

// opensOverrides reports whether a request stays on the open list if the shop routes it by a header in place of its URL. Front proxies
// send some of these headers themselves, and a forward-auth check cannot remove them.
func (p *paths) opensOverrides(header http.Header) bool {
	for name, values := range header {
		switch cgiName(name) {
		case "script-name", "x-script-name": // gunicorn and others cut this prefix from the path
			return false
		case "x-original-url", "x-original-uri", "x-rewrite-url", "path-info":
			if slices.ContainsFunc(values, p.closes) {
				return false
			}
		}
	}
	return true
}

// closes reports whether a request target is malformed or needs admission.
func (p *paths) closes(target string) bool {
	u, err := url.ParseRequestURI(target)
	return err != nil || !wellFormed(target, u) || !p.isOpen(u.Path)
}

// isDone reports whether u is the URL that ends a visit.
func (p *paths) isDone(u *url.URL) bool {
	if len(p.done) == 0 {
		return false
	}
	subject := u.Path
	if u.RawQuery != "" {
		subject += "?" + u.RawQuery
	}
	return p.done.match(subject) && isClean(u.Path)
}

var percentEscape = regexp.MustCompile(`%[[:xdigit:]]{2}`)

// isClean reports whether every server takes a decoded path for what it seems. Besides what path.Clean removes, some treat a
// backslash as a slash, cut a segment at a semicolon, or decode twice.
func isClean(decoded string) bool {
	cleaned := path.Clean(decoded)
	onlyTrailingSlash := cleaned != "/" && cleaned == strings.TrimSuffix(decoded, "/")
	if cleaned != decoded && !onlyTrailingSlash {
		return false
	}
	if strings.Contains(decoded, "%") && percentEscape.MatchString(decoded) {
		return false
	}
	return !strings.ContainsAny(decoded, `\;`) && !strings.ContainsFunc(decoded, unicode.IsControl)
}

// wellFormed reports whether a request target, as sent and as parsed, names a path. Servers disagree on where a path with a # ends.
func wellFormed(target string, u *url.URL) bool {
	return strings.HasPrefix(u.Path, "/") && !strings.Contains(target, "#")
}

// localURI returns uri in a form that no browser resolves to another site. Browsers read a backslash as a slash, and skip tabs
// and line breaks.
func localURI(uri string) string {
	if !strings.HasPrefix(uri, "/") || strings.ContainsFunc(uri, unicode.IsControl) {
		return "/"
	}
	return "/" + strings.TrimLeft(uri, `/\`)
}
