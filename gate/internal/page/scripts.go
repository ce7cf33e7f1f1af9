package page

import (
	"crypto/sha256"
	"embed"
	"fmt"
	"html/template"

	"github.com/ticketing-go/ticketing/gate/internal/script"
)

// ScriptDir is the route below which the gate serves each Script.
const ScriptDir = "/.gate/page"

//go:embed *.js
var scriptFiles embed.FS

// Script is a script of the built-in pages. A page includes it, and requests it only if a Content-Security-Policy blocks that copy.
type Script struct {
	Source template.JS
	Path   string // has a hash of Source, so that a page never runs the script of another release
}

var (
	waitingScript = newScript("common", "unsent", "schedule", "writing", "announcer", "clock", "waiting")
	formScript    = newScript("link", "common", "writing", "clock", "form")
	linkScript    = newScript("link")
)

func newScript(modules ...string) *Script {
	source := script.Join(scriptFiles, modules)
	hash := sha256.Sum256([]byte(source))
	// The path has no extension, because proxies often serve *.js from the shop's directory.
	return &Script{Source: template.JS(source), Path: fmt.Sprintf("%s/%x", ScriptDir, hash[:8])}
}

// ScriptAt returns the script with that Path, or nil.
func ScriptAt(path string) *Script {
	for _, s := range []*Script{waitingScript, formScript, linkScript} {
		if s.Path == path {
			return s
		}
	}
	return nil
}
