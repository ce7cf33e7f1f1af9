package browser

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/load/frames"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const adminToken = "the-token-of-the-operators"

// server returns the path of ticketingd, which is built once for all tests.
var server func() (string, error)

func TestMain(m *testing.M) {
	dir, err := os.MkdirTemp("", "dashboard-test")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	server = sync.OnceValues(func() (string, error) { return daemon.Build(context.Background(), daemon.Product, dir) })
	m.Run()
}

func start(t *testing.T, nodes int, settings ...string) *fleet.Fleet {
	t.Helper()
	slow.Test(t) // starts servers for a browser
	dir := t.TempDir()
	bin, err := server()
	if err != nil {
		t.Fatal(err)
	}
	var tokens strings.Builder
	for _, name := range clients {
		fmt.Fprintf(&tokens, "%s %s\n", tokenOf(name), name)
	}
	if err := os.WriteFile(filepath.Join(dir, "tokens"), []byte(tokens.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	env := append([]string{"ELECTION_MS=2000", "ADMIN_TOKEN=" + adminToken, "CLIENT_TOKENS_FILE=" + filepath.Join(dir, "tokens")}, settings...)
	if nodes == 1 { // several would write into one folder
		env = append(env, "AUDIT_DIR="+filepath.Join(dir, "audit"))
	}
	f, err := fleet.New(fleet.Options{Bin: bin, Nodes: nodes, Dir: dir, Open: true, HTTP: true, Env: env})
	if err == nil {
		err = f.Start(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(f.Kill)
	return f
}

// leaderOf waits for the leader, whose status page may be slow to respond.
func leaderOf(t *testing.T, f *fleet.Fleet) *fleet.Node {
	t.Helper()
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); <-time.After(50 * time.Millisecond) {
		if leader := f.Leader(); leader != nil {
			return leader
		}
	}
	t.Fatal("no leader")
	return nil
}

// free ends the hold of the key that is stuck, as an operator at a terminal would.
func free(t *testing.T, admin string, token uint64, why string) {
	t.Helper()
	r, err := http.NewRequest(http.MethodPost, "http://"+admin+"/keys/"+url.PathEscape(stuckKey)+"/release", strings.NewReader(fmt.Sprintf(`{"token":%d,"why":%q}`, token, why)))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", "Bearer "+adminToken)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		t.Fatalf("release by force: %s", resp.Status)
	}
}

// A key that is stuck in a sale with thousands of waiters is seen, and free again after four clicks.
func TestStuckKey(t *testing.T) {
	f := start(t, 1, "STUCK_AFTER=16")
	node := f.Nodes[0]
	_, token := hang(t, node.Addr)
	free(t, node.Admin, token, "a rehearsal")
	holder, token := hang(t, node.Addr)
	startSale(t, node.Addr)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 800, "light")
	p.Text("#state", "^SELLING$")
	p.Await("parseInt(document.querySelector('#waiting').innerText.replace(/\\D/g, '')) > 2000")
	p.Eval("void import('./health.js').then(health => { window.health = health })", nil)
	p.Await("window.health && window.health.stuckAfter === 16")
	p.Text("#trouble", "^Stuck: "+stuckKey+" held \\d+.* by "+clients[0])
	p.Text("#keys tr:first-child", stuckKey)
	p.Await("document.querySelectorAll('#keys tr').length === 20")
	p.Text("#all-counts", "with a queue [1-9]")
	p.fits()
	p.Shoot("light")

	p.Click("#trouble")
	p.Text("#panel", fmt.Sprintf("%s.*First 100 of \\d+ waiters", stuckKey))
	p.Text("#panel .history", "^[\\d:]+\\s*force-released from "+clients[0]+" after .* by 127.0.0.1: a rehearsal$")
	p.Shoot("panel")
	p.Look(390, 844, "dark")
	p.fits()
	p.Shoot("panel-phone")
	p.Look(1280, 800, "light")
	p.Click("#panel .release")
	p.Shoot("release")
	p.press("another key" + keyTab + "a buyer called" + keyTab + adminToken)
	p.Click("#panel .send")
	p.Text("#panel .said", "does not match")
	p.press(stuckKey) // the wrong one is selected
	p.Click("#panel .send")
	p.Text("#panel", "Released: token "+fmt.Sprint(token))
	// On a busy machine the sale may have trouble of its own.
	p.Await("document.querySelector('#trouble').hidden || !document.querySelector('#trouble').innerText.includes('" + stuckKey + "')")
	p.Text("#marks", "Released "+stuckKey+": a buyer called")
	if err := holder.ReleaseKey([]byte(stuckKey), token, 5*time.Second); !errors.Is(err, frames.ErrAnswer) {
		t.Errorf("the holder releases what was taken from it: %v, want a no", err)
	}
	p.press(keyEscape)
	p.Await("document.querySelector('#panel').hidden")
	p.silent()

	p.Look(390, 844, "dark")
	p.fits()
	p.Shoot("phone")
	p.Look(1280, 800, "dark")
	p.Shoot("dark")
}

// What the tests take for silence is silence: errors of the page, requests that fail, and what its policy refuses are all seen.
func TestTheConsoleIsHeard(t *testing.T) {
	f := start(t, 1)
	p := openPage(t, "http://"+f.Nodes[0].Admin+"/")
	for script, want := range map[string]string{
		"setTimeout(() => { throw new Error('of the page') })": "of the page",
		"fetch('nothing-here')":                                "404",
		"document.head.append(Object.assign(document.createElement('style'), {textContent: 'a { top: 0 }'}))": "Content Security Policy",
		"document.body.setAttribute('style', 'top: 0')":                                                       "Content Security Policy",
	} {
		p.Eval("void ("+script+")", nil)
		heard := ""
		for deadline := time.Now().Add(patience); !strings.Contains(heard, want); <-time.After(20 * time.Millisecond) {
			if heard += strings.Join(p.Console(), "\n"); time.Now().After(deadline) {
				t.Fatalf("%s: the console has %q, want %q", script, heard, want)
			}
		}
	}
}

// Browsers take the keys . and .. out of paths. They are seen and freed all the same.
func TestKeysThatAreNoPaths(t *testing.T) {
	f := start(t, 1)
	holder, _ := hang(t, f.Nodes[0].Addr)
	p := openPage(t, "http://"+f.Nodes[0].Admin+"/")
	for _, key := range []string{".", "..", "a/../b"} {
		token, err := holder.AcquireKey([]byte(key), leaseLong, 5*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		p.Eval(fmt.Sprintf(`void import('./api.js').then(async api => {
			api.setAdminToken(%q)
			const {token} = await api.key(%q)
			await api.release(%[2]q, token, 'odd')
			window.freed = token
		})`, adminToken, key), nil)
		p.Await(fmt.Sprintf("window.freed === '%d'", token))
	}
	p.silent()
}

// More keys than the map has room for do not stop the page.
func TestManyKeys(t *testing.T) {
	const held = 80000
	f := start(t, 1)
	c, err := frames.Open(f.Nodes[0].Addr, "", tokenOf(clients[0]), patience)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	for n := 0; n < held; {
		var out []byte
		begun := n
		for ; n < begun+100; n++ {
			out = frames.AppendAcquire(out, 0, leaseLong, uint64(n), fmt.Appendf(nil, "seat-%d", n))
		}
		if _, err := c.Write(out); err != nil {
			t.Fatal(err)
		}
		for range n - begun {
			if reply, err := c.Next(patience); err != nil || reply.Op != frames.Granted {
				t.Fatalf("%v, %v; want a grant", reply.Op, err)
			}
		}
	}
	p := openPage(t, "http://"+f.Nodes[0].Admin+"/")
	p.Text("#all-counts", "held, no queue\\s50\\D000.*more not shown")

	reserve(t, f.Nodes[0], "cart", `{"keys":["seat-0"],"queue":true}`, http.StatusAccepted)
	p.Text("#all-counts", "with a queue\\s1\\s")
	for n := range 50 { // more than the table of keys lists
		if _, err := c.Write(frames.AppendAcquire(nil, leaseLong, leaseLong, uint64(held+n), fmt.Sprint("seat-", n))); err != nil {
			t.Fatal(err)
		}
	}
	p.Text("#all-counts", "with a queue, at least\\s50\\s")
	p.Load("http://" + f.Nodes[0].Admin + "/")
	p.Text("#all-counts", "with a queue, at least\\s50\\s")
	p.Text("#held", "80\\D000")
	p.Shoot("many")
}

func TestSearchAmongManyKeys(t *testing.T) {
	f := start(t, 1)
	f.Token = string(tokenOf(clients[0]))
	node := f.Nodes[0]
	if err := node.Lock("seat-%06d", 150_000, time.Now().Add(4*time.Minute)); err != nil {
		t.Fatal(err)
	}
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 800, "light")
	p.Text("#keys", "seat-")
	p.Text("#keys-note", "only a sample")
	p.Text("#all-counts", "more not shown")
	p.press("/" + "seat-123456")
	p.Text("#keys-note", "^Only some of the keys")
	p.fits()
	p.press(keyEnter)
	p.Text("#panel", "seat-123456.*No waiters")
}

// Everything can be reached and used without a pointer, also with fencing tokens that JavaScript would round.
func TestKeyboardOnly(t *testing.T) {
	f := start(t, 1, "FIRST_TOKEN=9007199254740993")
	hang(t, f.Nodes[0].Addr)
	p := openPage(t, "http://"+f.Nodes[0].Admin+"/")
	p.Look(1280, 800, "light")
	p.Text("#keys", stuckKey)
	p.Await("[...document.querySelectorAll('td.token')].every(cell => cell.scrollWidth <= cell.clientWidth)")
	p.press("/" + "arena/")
	p.Await("document.activeElement.id === 'prefix' && document.activeElement.value === 'arena/'")
	p.press(keyDown)
	p.Await(fmt.Sprintf("document.activeElement.innerText === %q", stuckKey))
	p.press(keyEnter)
	p.Text("#panel", "9007199254740993.*No waiters")
	p.Await("document.querySelector('#panel .release')")
	p.press(keyTab + keyEnter)
	p.Await("document.activeElement.name === 'key'")
	p.press(stuckKey + keyTab + "closing time" + keyTab + "wrong" + keyEnter)
	p.Text("#panel .said", "^Not released: .*token")
	p.keepsFailing("403") // reads in flight have the wrong token too
	p.press(keyEscape + keyEscape)
	p.Await(fmt.Sprintf("document.querySelector('#panel').hidden && document.activeElement.innerText === %q", stuckKey))
	p.press("/" + "nothing-of-this-name")
	p.Text("#keys-note", "nothing-of-this-name")
}

// awaitStreams waits for a number of open streams, because a node notices the end of one only after the browser has closed it.
func awaitStreams(t *testing.T, n *fleet.Node, want float64) {
	t.Helper()
	for deadline := time.Now().Add(patience); ; <-time.After(50 * time.Millisecond) {
		m, err := (&daemon.Process{Admin: n.Admin}).Metrics()
		if err != nil {
			t.Fatal(err)
		}
		got, err := m.Get("ticketing_admin_streams")
		if err == nil && got == want {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("%v streams are read, %v; want %v", got, err, want)
		}
	}
}

// A page that nobody can see does not have the server note every key that changes, and goes on when it is seen again.
func TestHiddenTab(t *testing.T) {
	f := start(t, 1)
	p := openPage(t, "http://"+f.Nodes[0].Admin+"/")
	streams := func(want float64) { awaitStreams(t, f.Nodes[0], want) }
	turn := func(hidden bool) {
		p.Eval(fmt.Sprintf("(Object.defineProperty(document, 'hidden', {value: %v, configurable: true}), document.dispatchEvent(new Event('visibilitychange')))", hidden), nil)
	}
	streams(2)
	turn(true)
	streams(1) // the numbers, for the title
	p.Eval("void (performance.now = (now => () => now() + 61000)(performance.now.bind(performance)))", nil)
	streams(0) // after a minute not even these
	turn(false)
	streams(2)
	hang(t, f.Nodes[0].Addr)
	p.Text("#all-counts", "held, no queue\\s1")
}

// The page of a member that follows shows another leader within seconds after the first was killed, and goes on with the numbers.
func TestLeaderKilled(t *testing.T) {
	f := start(t, 3)
	leader := leaderOf(t, f)
	var follower *fleet.Node
	var servers []string
	for _, n := range f.Nodes {
		servers = append(servers, n.Addr)
		if n != leader {
			follower = n
		}
	}
	startSale(t, servers...)
	p := openPage(t, "http://"+follower.Admin+"/")
	p.Look(1280, 800, "dark")
	p.Text("#state", "^SELLING$")
	was := p.Text("#members .leads", "leader")
	p.Text("#keys tr:first-child", "arena/")
	leader.Kill()
	p.Await(fmt.Sprintf("document.querySelector('#members .leads') && document.querySelector('#members .leads').innerText !== %q", was))
	now := p.Text("#members .leads", "leader")
	p.Text("#marks", strings.Replace(now, "leader", "became leader", 1))
	p.Text("#state", "^SELLING$")
	p.Text("#members .down", "down")
	p.Text("#keys tr:first-child", "arena/")
	p.Shoot("leader-killed")
	p.silentBut("503", "ERR_INCOMPLETE_CHUNKED_ENCODING")

	follower.Kill()
	p.Text("#state", "^NO DATA$")
	p.Await("document.body.classList.contains('loud') && document.body.classList.contains('old')")
	p.keepsFailing("ERR_", "503")
}
