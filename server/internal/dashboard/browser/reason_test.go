package browser

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"
	"time"
)

// The page says why the service is not ready, and never that it is idle or stalled meanwhile.
func TestWhyANodeDoesNotServe(t *testing.T) {
	node := &url.URL{Scheme: "http", Host: start(t, 1).Nodes[0].Admin}
	const members = `[{"name":"a:1","state":"follows"},{"name":"b:1","state":"follows"},{"name":"c:1","state":"follows"}]`
	var said atomic.Value // of a News: reason, members, and a row without its time
	said.Store(`"members":null,"rows":[{"t":%d}]`)
	mux := http.NewServeMux()
	mux.Handle("/", httputil.NewSingleHostReverseProxy(node))
	mux.HandleFunc("/live", func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "text/event-stream")
		for second := int64(1000); r.Context().Err() == nil; second++ {
			fmt.Fprintf(w, "data: {"+said.Load().(string)+"}\n\n", second)
			if http.NewResponseController(w).Flush() != nil {
				return
			}
			<-time.After(500 * time.Millisecond) // a page that draws more often falls behind on a busy machine
		}
	})
	front := httptest.NewServer(mux)
	t.Cleanup(front.Close) // the browser has ended by then, and with it the streams
	p := openPage(t, front.URL)
	p.Text("#state", "^IDLE$")
	for _, c := range []struct{ news, state, why string }{
		{`"reason":"2 of 3 have lost their memory","members":` + members + `,"rows":[{"t":%d,"leaderless":true}]`, "^NO LEADER$", "^2 of 3 have lost their memory$"},
		{`"members":` + members + `,"rows":[{"t":%d,"leaderless":true}]`, "^NO LEADER$", "^2 of 3 members must reach each other$"},
		{`"reason":"the disk hangs","rows":[{"t":%d}]`, "^NOT READY$", "^the disk hangs$"},
		{`"reason":"the disk hangs","rows":[{"t":%d,"waiters":7}]`, "^NOT READY$", "^the disk hangs$"},
		{`"reason":"grace: no grants","rows":[{"t":%d,"grace":9}]`, "^GRACE 9", "earlier leases"},
		{`"rows":[{"t":%d,"grants":7,"stalled_semaphore":"door"}]`, "^STALLED$", "^semaphore door"},
		{`"rows":[{"t":%d,"waiters":7}]`, "^STALLED$", "^7 wait"},
		{`"rows":[{"t":%d,"waiters":7,"grants":7}]`, "^SELLING$", ""},
		{`"rows":[{"t":%d,"grants":1000,"missed_offers":990}]`, "^OFFERS MISSED$", "in the last minute$"},
	} {
		said.Store(c.news)
		p.Text("#state", c.state)
		p.Text("#why", c.why)
	}
}
