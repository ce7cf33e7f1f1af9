package browser

import (
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/client/reservation"
)

func TestScriptOrder(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	for client, source := range clients {
		for name, scenario := range map[string]func(*room){
			"writes in a queue":                writesInQueue,
			"a refusal that arrives late":      lateRefusal,
			"a write before the dialog closes": writeBeforeDialogCloses,
			"an open path during the wait":     openPathDuringWait,
			"concurrent writes":                concurrentWrites,
			"a second refusal":                 secondRefusal,
			"a peek that fails":                failingPeek,
		} {
			t.Run(client+"/"+name, func(t *testing.T) {
				r := newRoom(t, page)
				r.queued = true
				r.openStorefront(source)
				scenario(r)
			})
		}
	}
}

func (r *room) wantInOrder(names ...string) {
	r.t.Helper()
	r.wantResults(slices.Repeat([]string{"200"}, len(names))...)
	if got := r.shop.Orders(); !slices.Equal(got, names) {
		r.t.Fatalf("the shop got %q, want %q", got, names)
	}
}

func writesInQueue(r *room) {
	r.endVisit()
	names := strings.Fields("1 2 3 4 5 6")
	for _, name := range names {
		r.post("/buy", name)
	}
	r.awaitTurn(position)
	r.wantInOrder(names...)
}

// lateRefusal admits the buyer while the refusal of the first write is still on its way.
func lateRefusal(r *room) {
	refused, peeked := make(chan struct{}), make(chan struct{})
	notePeek := sync.OnceFunc(func() { close(peeked) })
	var writes atomic.Int64
	r.setFront(func(w http.ResponseWriter, req *http.Request, gate http.Handler) {
		isFirstWrite := req.Method == http.MethodPost && req.URL.Path == "/buy" && writes.Add(1) == 1
		if !isFirstWrite {
			gate.ServeHTTP(w, req)
			if req.Method == http.MethodGet && req.URL.Path == "/.gate/peek" {
				notePeek()
			}
			return
		}
		refusal := httptest.NewRecorder()
		gate.ServeHTTP(refusal, req)
		close(refused)
		select {
		case <-peeked:
		case <-req.Context().Done():
			return
		}
		r.server.SetSemaphore("door", 1)
		relay(w, refusal)
	})
	r.post("/buy", "1")
	<-refused
	r.post("/buy", "2")
	r.wantInOrder("1", "2")
}

func relay(w http.ResponseWriter, response *httptest.ResponseRecorder) {
	maps.Copy(w.Header(), response.Header())
	w.WriteHeader(response.Code)
	_, _ = response.Body.WriteTo(w)
}

// writeBeforeDialogCloses sends a write that the gate would admit. A lost place keeps the dialog from learning of the turn first.
func writeBeforeDialogCloses(r *room) {
	r.post("/buy", "1")
	r.Text(dialog, "You are in the queue")
	r.must(r.server.Admin().PurgeSemaphore(r.t.Context(), "door", reservation.Purge{}))
	r.Text(dialog, "You are no longer in the queue")
	r.server.SetSemaphore("door", 1)
	r.post("/buy", "2")
	r.post("/webhook", "") // which the second write would precede
	r.wantResults("204")
	r.Click(dialog + " button")
	r.wantInOrder("1", "2")
}

func openPathDuringWait(r *room) {
	r.endVisit()
	r.post("/buy", "1")
	r.Text(dialog, "You are in the queue")
	r.post("/webhook", "")
	r.get("/static/shop.css")
	r.wantResults("200", "204")
	r.awaitTurn(position)
	r.wantInOrder("1")
}

// concurrentWrites has the shop respond only once it has both. Without timers, the script cannot lose patience with the first.
func concurrentWrites(r *room) {
	r.server.SetSemaphore("door", 1)
	r.get("/")
	r.wantResults("200")
	r.Eval("timersRun = false", nil)
	meeting := make(chan struct{})
	r.routes.HandleFunc("POST /meet", func(_ http.ResponseWriter, req *http.Request) {
		select {
		case meeting <- struct{}{}:
		case <-meeting:
		case <-req.Context().Done():
		}
	})
	r.post("/meet", "1")
	r.post("/meet", "2")
	r.wantResults("200", "200")
}

// secondRefusal ends the visit between the admission and the repeat.
func secondRefusal(r *room) {
	var writes atomic.Int64
	r.setFront(func(w http.ResponseWriter, req *http.Request, gate http.Handler) {
		if req.Method == http.MethodPost && req.URL.Path == "/buy" && writes.Add(1) == 2 {
			r.server.SetSemaphore("door", 0)
			r.server.Advance(2 * time.Hour)
			r.enqueue(3)
		}
		gate.ServeHTTP(w, req)
	})
	r.post("/buy", "1")
	r.Text(dialog, "Your position 1")
	r.server.SetSemaphore("door", 1)
	r.Text(dialog, "Your time in the shop ran out")
	r.awaitTurn(position)
	r.wantInOrder("1")
}

func failingPeek(r *room) {
	r.setFront(func(w http.ResponseWriter, req *http.Request, gate http.Handler) {
		if req.URL.Path == "/.gate/peek" {
			req.URL.Path = "/.gate/unknown"
		}
		gate.ServeHTTP(w, req)
	})
	writesInQueue(r)
}
