package browser

import (
	"strings"
	"testing"
)

// Entered once, the token serves the page and its streams, even under a name that the node does not know. It permits no change.
func TestDashboardBehindTheBrowsersPrompt(t *testing.T) {
	node := start(t, 1).Nodes[0]
	hang(t, node.Addr)
	host := strings.Replace(node.Admin, "127.0.0.1", "alias.localhost", 1)
	p := openPage(t, "http://"+host+"/")
	p.Text("#state", "^(IDLE|SELLING)$")
	p.Text("#keys tr:first-child", stuckKey)

	p.keepsFailing("421")
	p.Eval("void fetch('semaphores/door', {method: 'PATCH', body: '{\"capacity\": 1}'}).then(r => { window.changed = r.status })", nil)
	p.Await("window.changed === 421")
}
