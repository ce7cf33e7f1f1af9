package browser

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync"
	"testing"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// quorumLoss leads to a node. Each change waits for a value of proceed. True applies it, and loses the response; false refuses it,
// as a member without a leader does.
func quorumLoss(t *testing.T, node *fleet.Node) (address string, proceed chan<- bool) {
	t.Helper()
	next := make(chan bool)
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: node.Admin})
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodGet {
			proxy.ServeHTTP(w, r)
			return
		}
		select {
		case <-t.Context().Done():
		case applied := <-next:
			if applied {
				proxy.ServeHTTP(httptest.NewRecorder(), r)
				w.WriteHeader(http.StatusBadGateway)
				return
			}
			http.Error(w, "cannot reach the leader: dial tcp 127.0.0.1:1: connect: connection refused", http.StatusServiceUnavailable)
		}
	}))
	t.Cleanup(front.Close)
	return front.URL, next
}

func TestAnUnknownOutcomeStaysUnknown(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":0}`)
	join(t, node, "buyer-", 1)
	hang(t, node.Addr)
	address, proceed := quorumLoss(t, node)
	p := openDoor(t, address)
	p.keepsFailing("502", "503")
	const unknown = "^Outcome unknown; [^:]*: cannot reach the leader$"

	p.search("buyer-0")
	p.Text("#buyer li", "waiting")
	p.open("#buyer .promote")
	p.press("called" + keyEnter)
	proceed <- false
	p.Text("#control .said", "^Not changed: cannot reach the leader$")

	p.Click("#control .send")
	p.Text("#control .sending", "Sending")
	p.Click("#control .cancel")
	p.press(keyEscape)
	p.Await("document.querySelector('#control[open] .send[aria-disabled]')")
	p.Shoot("sending")
	p.loseResponse(proceed, "#control .said", unknown)
	p.Text("#buyer li", "promoted")

	p.awaitAnswer()
	p.press(keyEscape)
	p.open("#buyer .promote")
	p.press("again" + keyEnter)
	proceed <- false
	p.Text("#control .said", unknown)
	p.press(keyEscape + keyEscape)

	p.Text("#keys", stuckKey)
	p.Click("#keys button")
	p.Await("document.querySelector('#panel .release')")
	p.Click("#panel .release")
	p.press(stuckKey + keyTab + " " + keyEnter)
	p.Text("#panel .said", "^Enter a reason.$")
	p.press("hung" + keyEnter)
	p.press(keyEscape)
	p.Text("#panel .said", "^Sending")
	p.loseResponse(proceed, "#panel .said", unknown)
	p.Click("#panel .send")
	proceed <- false
	p.Text("#panel .said", unknown)
}

// loseResponse applies the change that is in flight, loses its response, and refuses every repeat until the page says the pattern.
func (p *page) loseResponse(proceed chan<- bool, selector, pattern string) {
	p.t.Helper()
	proceed <- true
	done := make(chan struct{})
	var refusing sync.WaitGroup
	defer refusing.Wait()
	defer close(done)
	refusing.Go(func() { // until done
		for {
			select {
			case proceed <- false:
			case <-done:
				return
			}
		}
	})
	p.Text(selector, pattern)
}

func TestAFailedRequestIsExplained(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":0}`)
	p := openDoor(t, "http://"+node.Admin)
	p.keepsFailing("ERR_")
	p.open("[data-control=purge]")
	node.Kill()
	p.press("door" + keyEnter)
	p.Text("#control .said", "^Not changed: no response from the node$")
}
