package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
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

func TestAReplacedTokenSignsThePageOut(t *testing.T) {
	file := filepath.Join(t.TempDir(), "admin-token")
	setToken := func(token string) {
		if err := os.WriteFile(file, []byte(token), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	setToken(adminToken)
	node := startOpen(t, "ADMIN_TOKEN_FILE="+file)
	queueFor(t, node, "seat-12", 1)
	address := "http://" + node.Admin + "/"
	p := openPage(t, address+"#sale=door")
	p.keepsFailing("401", "403", "ERR_")

	current := adminToken
	for _, hidden := range []bool{false, true} { // a hidden tab has only its stream to learn from
		p.Text("#keys", "seat-12")
		p.Eval(fmt.Sprintf("void Object.defineProperty(document, 'hidden', {value: %v})", hidden), nil)
		p.Eval(fmt.Sprintf("void import('./api.js').then(api => api.setAdminToken(%q))", current), nil)
		current = fmt.Sprint("the-next-token-of-the-operators-", hidden)
		setToken(current)
		if err := syscall.Kill(node.PID, syscall.SIGHUP); err != nil {
			t.Fatal(err)
		}
		p.Text("body", `^Signed out\s+The admin token has been replaced. Sign in`)
		p.Await("document.querySelector('main a').hash === '#sale=door' && !document.documentElement.textContent.includes('seat-12')")
		p.Shoot("signed-out")
		p.LogIn(address+"#sale=door", current)
	}
}
