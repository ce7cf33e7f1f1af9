package gate

import (
	"crypto/sha256"
	"fmt"
	"html/template"
	"net/http"
)

// pageScript is a script of the built-in pages. A page includes it, and requests it only if a Content-Security-Policy blocks that copy.
type pageScript struct {
	Source template.JS
	Path   string // has a hash of Source, so that a page never runs the script of another release
}

var (
	waitingScript = newPageScript("common", "waiting")
	formScript    = newPageScript("link", "common", "form")
	linkScript    = newPageScript("link")
)

func newPageScript(modules ...string) *pageScript {
	source := joinModules("page", modules)
	hash := sha256.Sum256([]byte(source))
	// The path has no extension, because proxies often serve *.js from the shop's directory.
	return &pageScript{Source: template.JS(source), Path: fmt.Sprintf("%s/%x", pageRoute, hash[:8])}
}

// servePageScript lets browsers keep the script, so that it costs each buyer one request.
func (q *request) servePageScript(script *pageScript) {
	q.w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	q.send(http.StatusOK, "script", scriptType, []byte(script.Source))
}
