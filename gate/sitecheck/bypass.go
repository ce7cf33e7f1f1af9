package sitecheck

import (
	"context"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// This file looks for other URLs of the shop that do not lead through the gate. It sends only what a
// newcomer would.

const (
	indexFile       = "index.php"
	nestedIndexFile = marker + "/" + indexFile

	curePHP = "Send PHP files to the gate too. In nginx, a location for .php outranks `location /`, " +
		"but not our include, if that is at the top of the server block (docs/GATE-DEPLOYMENT.md)."
)

// phpForm finds the PHP file to which a form is sent.
var phpForm = regexp.MustCompile(`(?i)\saction=["']?[^"'\s>:?]*?([\w-]+\.php)`)

func (s *site) checkBypass(ctx context.Context) verdict {
	worst := ok("no way around the gate is found")
	tried := map[string]bool{}
	for _, page := range s.served {
		for _, dir := range shopDirectories(page.url) {
			if !tried[dir] && worst.status != Fail {
				tried[dir] = true
				worst = worse(worst, s.checkPHPFiles(ctx, dir))
				worst = worse(worst, s.checkPathInfo(ctx, dir))
			}
		}
	}
	if worst.status == Fail {
		return worst
	}
	return worse(worst, s.checkPlainHTTP(ctx, s.served[0]))
}

// shopDirectories returns the escaped paths at which a page's shop may be installed.
func shopDirectories(page *url.URL) []string {
	const maxDepth = 3
	var dirs []string
	path := page.EscapedPath()
	for i := range len(path) {
		if path[i] == '/' && len(dirs) < maxDepth {
			dirs = append(dirs, path[:i+1])
		}
	}
	return dirs
}

// protects reports whether the gate would stop a newcomer at uri, if the request reached it.
func (s *site) protects(ctx context.Context, uri string) bool {
	page, err := url.ParseRequestURI(uri)
	if err != nil {
		return false
	}
	seen := s.ask(ctx, page, nil).echo.Seen
	return seen != nil && !seen.PageIsOpen
}

// checkPHPFiles looks for a rule that takes the PHP files of a protected directory past the gate. Many
// correct sites have one that only refuses them.
func (s *site) checkPHPFiles(ctx context.Context, dir string) verdict {
	decoy := s.load(ctx, dir+madeUpName(), navigation)
	switch {
	case decoy.mayBeRateLimit():
		return warn("not checked: a newcomer gets %v below %.200s", decoy, dir).advise(cureChallenge)
	case !decoy.isStoppedByGate():
		return ok("the directory belongs to another part of the site")
	}
	indexURI, otherURI := dir+indexFile, dir+madeUpName()+".php"
	index := s.load(ctx, marked(indexURI), navigation)
	other := s.load(ctx, otherURI, navigation)

	worst := verdict{status: OK}
	if !index.isStoppedByGate() && s.protects(ctx, indexURI) {
		worst = s.judgeIndex(indexURI, index, other)
	}
	if !other.isStoppedByGate() && (other.isFromPHP() || s.hasPHPForms()) && s.protects(ctx, otherURI) {
		certain := other.isSuccess() && s.isShopPage(other)
		worst = worse(worst, failOrWarn(certain, "the PHP files in %.200s bypass the gate", dir).advise(curePHP))
	}
	return worse(worst, s.checkNestedIndex(ctx, dir))
}

// checkNestedIndex looks for a rewrite that precedes the gate. That of a WordPress network serves
// index.php in any directory.
func (s *site) checkNestedIndex(ctx context.Context, dir string) verdict {
	uri := dir + nestedIndexFile
	nested := s.load(ctx, marked(uri), navigation)
	if nested.isStoppedByGate() || !s.protects(ctx, uri) {
		return verdict{status: OK}
	}
	return s.judgeIndex(uri, nested, nested) // the path is itself made up
}

// judgeIndex takes the responses for an index.php that the gate has not seen, and for a made-up file.
func (s *site) judgeIndex(uri string, index, madeUp *response) verdict {
	switch {
	case index.mayBeRateLimit():
		return warn("not checked: a newcomer gets %v at %.200s", index, uri).advise(cureChallenge)
	case index.isSuccess(), index.isRedirect() && !index.isNginxPage():
		exists := index.isPage() && madeUp.differsFrom(index)
		certain := exists || index.isFromPHP() || s.isShopPage(index)
		return failOrWarn(certain, "a newcomer bypasses the gate at %.200s, and gets %v", uri, index).advise(curePHP)
	case index.isFromPHP():
		return warn("a newcomer reaches PHP at %.200s without the gate, and gets %v", uri, index).advise(curePHP)
	}
	return ok("the proxy refuses the file")
}

func (s *site) isShopPage(r *response) bool { return slices.ContainsFunc(s.served, r.resembles) }

// hasPHPForms reports whether the shop has further entry points, which may be unsafe to load.
func (s *site) hasPHPForms() bool {
	for _, page := range s.served {
		for _, form := range phpForm.FindAllSubmatch(page.body, -1) {
			if string(form[1]) != indexFile {
				return true
			}
		}
	}
	return false
}

// checkPathInfo tries a page's second URL: most PHP frameworks also serve /cart as /index.php/cart,
// which a room's paths or --protect may not cover.
func (s *site) checkPathInfo(ctx context.Context, dir string) verdict {
	i := slices.IndexFunc(s.served, func(page *response) bool {
		path := page.url.EscapedPath()
		return page.isSuccess() && path != dir && strings.HasPrefix(path, dir)
	})
	if i < 0 {
		return ok("no page lies below the directory")
	}
	page, prefix := s.served[i], dir+indexFile+"/"
	alias := s.load(ctx, prefix+strings.TrimPrefix(page.url.RequestURI(), dir), navigation)
	if !alias.resembles(page) {
		return ok("the page has no second URL")
	}
	other := s.load(ctx, prefix+madeUpName(), navigation)
	if other.resembles(page) && !s.protects(ctx, alias.url.RequestURI()) {
		return ok("the site has one page for all paths")
	}
	return failOrWarn(other.differsFrom(page), "a newcomer gets a protected page at %.200s", alias.url.Path).
		advise("Protect that path too, or let the proxy refuse it. " + curePHP)
}

// checkPlainHTTP looks for a second server block, on port 80. It leaves out the query, which may be secret.
func (s *site) checkPlainHTTP(ctx context.Context, page *response) verdict {
	plain := s.newClient()
	defer plain.close()
	plain.timeout /= 2 // a firewall often drops the connection in silence
	plain.origin = s.plainOrigin()
	if plain.origin == "" {
		return ok("the site has no second port")
	}
	path := page.url.EscapedPath()
	r := plain.get(ctx, marked(path), navigation)
	if r.resembles(page) && s.protects(ctx, path) {
		return fail("a newcomer bypasses the gate at %.200s", plain.origin+path).advise("Let port 80 only redirect to HTTPS.")
	}
	return ok("port 80 does not serve the page")
}

// plainOrigin returns the HTTP origin of a site on the standard port of HTTPS, or "".
func (s *site) plainOrigin() string {
	if s.home.Scheme == "https" && s.home.Port() == "" {
		return "http://" + s.home.Host
	}
	return s.opts.plainOrigin
}
