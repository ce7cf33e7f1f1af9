package gate

import (
	"path"
	"strings"
)

// assetExtensions identify assets where a browser sends no Sec-Fetch-Dest, as over plain HTTP.
var assetExtensions = map[string]bool{
	".avif": true, ".css": true, ".gif": true, ".ico": true, ".jpeg": true, ".jpg": true, ".js": true, ".map": true, ".mjs": true,
	".mp4": true, ".otf": true, ".png": true, ".svg": true, ".ttf": true, ".webm": true, ".webp": true, ".woff": true, ".woff2": true,
}

// isAsset reports whether q reads a part of a page, such as an image or a stylesheet. A browser neither gives up on an asset nor
// requests it again, and even an overloaded shop serves it quickly.
func (q *request) isAsset() bool {
	if !q.isSafe() {
		return false
	}
	switch q.r.Header.Get("Sec-Fetch-Dest") {
	case "document", "frame", "iframe", "websocket":
		return false
	case "", "empty":
		accept := q.r.Header.Get("Accept")
		wantsAsset := strings.HasPrefix(accept, "image/") || strings.HasPrefix(accept, "text/css")
		return wantsAsset || assetExtensions[strings.ToLower(path.Ext(q.url.Path))]
	}
	return true
}
