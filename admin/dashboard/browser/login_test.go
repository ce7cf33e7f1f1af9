package browser

import (
	"strings"
	"testing"
)

// Under a name that the node does not know, even loopback needs the token. Entered once, it serves the page and its streams.
func TestDashboardBehindTheBrowsersPrompt(t *testing.T) {
	node := start(t, 1).Nodes[0]
	hang(t, node.Addr)
	host := strings.Replace(node.Admin, "127.0.0.1", "alias.localhost", 1)
	// Credentials in a URL answer the prompt, which WebDriver cannot reach.
	p := openPage(t, "http://operator:"+adminToken+"@"+host+"/icon.svg")
	p.Ask("/url", map[string]any{"url": "http://" + host + "/"}, nil)
	p.Text("#state", "^(IDLE|SELLING)$")
	p.Text("#keys tr:first-child", stuckKey)

	p.keepsFailing("421", "favicon.ico") // only the icon, opened as a page, asks for the latter
	p.Eval("void fetch('semaphores/door', {method: 'PATCH', body: '{\"capacity\": 1}'}).then(r => { window.changed = r.status })", nil)
	p.Await("window.changed === 421")
}
