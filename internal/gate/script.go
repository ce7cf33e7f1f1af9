package gate

import (
	"embed"
	"maps"
	"net/http"
	"strings"
)

//go:embed script/*.js page/*.js
var scriptFiles embed.FS

// scriptModules are the files of gate.js, each after those that it imports.
var scriptModules = []string{"gate", "layer", "dialog", "admission", "order", "response", "fetch", "xhr", "handover", "main"}

var scriptSource = []byte("// Makes a storefront's calls wait for their turn. See docs/STOREFRONTS.md of Ticketing.\n" + joinModules("script", scriptModules))

// joinModules makes one classic script of the modules, which then share a scope. A page runs that before its own scripts, whereas it
// would defer a module. Each import must be one line, and comments are left out.
func joinModules(dir string, modules []string) string {
	var script strings.Builder
	script.WriteString("\"use strict\";\n(() => {\n")
	for _, name := range modules {
		source, _ := scriptFiles.ReadFile(dir + "/" + name + ".js") // cannot fail
		for line := range strings.Lines(string(source)) {
			if !isOmitted(strings.TrimSpace(line)) {
				script.WriteString(strings.TrimPrefix(line, "export "))
			}
		}
	}
	script.WriteString("})();\n")
	return script.String()
}

func isOmitted(line string) bool {
	first, _, _ := strings.Cut(line, " ")
	switch first {
	case "import", "//", "*", "*/":
		return true
	case "/**":
		_, code, _ := strings.Cut(line, "*/")
		return code == ""
	}
	return false
}

// serveTexts gives the script the page's texts in the buyer's language.
func (g *Gate) serveTexts(q *request) {
	page := g.pages.languages[g.pages.language(q.r.Header.Get("Accept-Language"))]
	texts := maps.Clone(page.Text)
	texts["title"], texts["language"] = page.Title, page.Language
	q.allowReading()
	q.writeJSON(http.StatusOK, "texts", texts)
}

// prospect says why a request for a URL would pass.
type prospect struct {
	Open     bool `json:"open"` // it needs no ticket
	Admitted bool `json:"admitted"`
	Cookie   bool `json:"cookie"` // the browser sends a valid one
}

// servePeek never joins. The script asks before it lets one write overtake another, or leaves out the ticket's header.
func (g *Gate) servePeek(q *request) {
	answer := prospect{Open: true, Admitted: true}
	if g.cfg.Mode == Enforce {
		g.useVisit(q)
		target := q.destination()
		_, open := g.paths.opening(q.url.Query().Get("method"), target)
		answer = prospect{Open: open && !g.paths.isDone(target), Admitted: q.admitted, Cookie: q.jar.valid}
	}
	if q.fromStorefront {
		q.allowReading()
	}
	q.writeJSON(http.StatusOK, "peek", answer)
}
