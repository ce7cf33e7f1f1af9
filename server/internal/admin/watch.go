package admin

import (
	"context"
	"encoding/json"
	"math"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// GET /watch: which keys are free, held and waited for, as it changes. While anybody watches, the lock table notes every key that
// changes; a goroutine takes the notes several times a second and keeps the last of them for all readers. A reader begins with a
// snapshot, and gets another one when it has fallen behind what is kept.
const (
	watchPeriod = 250 * time.Millisecond
	// maxNotedBlocks bounds what the lock table notes between two looks, to 8 MiB; beyond it all readers get a new snapshot.
	maxNotedBlocks = 128
	// notedBlockBytes are kept together. A block is never copied to make it larger: whoever has the turn would wait for that.
	notedBlockBytes = 64 << 10
	// maxKeptChanges bounds what is kept for readers that are slow, of all steps together.
	maxKeptChanges = 200000
)

// Notes are the keys that have changed, as the lock table notes them. One goroutine uses them at a time.
type Notes struct {
	blocks [][]byte // for each key its state, the length of its name, and the name
	lost   bool     // some found no room
}

// Add notes what a key is now; it copies the key.
func (n *Notes) Add(key []byte, now locktable.KeyState) {
	last := len(n.blocks) - 1
	if last < 0 || len(n.blocks[last])+2+len(key) > notedBlockBytes {
		if len(n.blocks) == maxNotedBlocks {
			n.lost = true
			return
		}
		n.blocks = append(n.blocks, make([]byte, 0, notedBlockBytes))
		last++
	}
	n.blocks[last] = append(append(n.blocks[last], byte(now), byte(len(key))), key...)
}

var stateNames = [...]string{locktable.Free: answer.Free, locktable.Held: answer.Held, locktable.WaitedFor: answer.Waited}

// changes are the keys in n, each once, as it was last.
func (n *Notes) changes() []answer.Change {
	at := map[string]int{} // in list
	var list []answer.Change
	for _, b := range n.blocks {
		for ; len(b) > 0; b = b[2+int(b[1]):] {
			name, state := b[2:2+int(b[1])], stateNames[b[0]]
			if i, ok := at[string(name)]; ok {
				list[i].State = state
				continue
			}
			key := string(name)
			at[key] = len(list)
			list = append(list, answer.Change{Key: key, State: state})
		}
	}
	return list
}

// step is what has changed in one period.
type step struct {
	number  uint64
	changes []answer.Change
	event   func() []byte // of all changes, made once for all who watch everything
}

// watch keeps the last steps for its readers.
type watch struct {
	source Source

	mu      sync.Mutex
	readers int
	running bool   // run is
	steps   []step // numbered without a gap
	kept    int    // changes in steps
	next    uint64 // number of the next step
	more    chan struct{}
}

func newWatch(source Source) *watch {
	return &watch{source: source, next: 1, more: make(chan struct{})}
}

// join counts a reader in. With the first one the lock table begins to note changes.
func (w *watch) join(ended context.Context) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readers++
	if !w.running {
		w.running = true
		w.source.Changes(&Notes{})
		go w.run(ended) // until the last reader has left, or the server stops
	}
}

func (w *watch) leave() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.readers--
}

func (w *watch) run(ended context.Context) {
	tick := time.NewTicker(watchPeriod)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-ended.Done():
			return
		}
		w.mu.Lock()
		last := w.readers == 0
		if last {
			w.source.Changes(nil)
			w.forget()
			w.running = false
		}
		w.mu.Unlock()
		if last {
			return
		}
		w.take(w.source.Changes(&Notes{}))
	}
}

// take keeps one more step.
func (w *watch) take(notes *Notes) {
	list := notes.changes()
	w.mu.Lock()
	defer w.mu.Unlock()
	switch {
	case notes.lost:
		w.forget()
	case len(list) == 0:
		return
	}
	all := answer.Changes{Number: w.next, Keys: list}
	w.steps = append(w.steps, step{w.next, list, sync.OnceValue(func() []byte { return eventOf("change", &all) })})
	w.next++
	for w.kept += len(list); w.kept > maxKeptChanges; w.steps = w.steps[1:] {
		w.kept -= len(w.steps[0].changes)
	}
	close(w.more)
	w.more = make(chan struct{})
}

// forget drops all steps and leaves a gap, so that every reader begins anew; mu is held.
func (w *watch) forget() {
	w.steps, w.kept = nil, 0
	w.next++
}

// after returns the steps from a number on, and a channel that is closed when there are more. ok false: some are gone.
func (w *watch) after(number uint64) (steps []step, more <-chan struct{}, ok bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	first := w.next
	if len(w.steps) > 0 {
		first = w.steps[0].number
	}
	if number < first {
		return nil, nil, false
	}
	return slices.Clone(w.steps[min(number-first, uint64(len(w.steps))):]), w.more, true
}

// now is the number of the next step.
func (w *watch) now() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.next
}

// watchKeys is GET /watch.
func (p *pages) watchKeys(w http.ResponseWriter, r *http.Request) {
	sample, ok := readSample(w, r)
	if !ok {
		return
	}
	p.watch.join(p.ended)
	defer p.watch.leave()
	w.Header().Set("Content-Type", "text/event-stream")
	q := r.URL.Query()
	e := &events{w: w, stream: http.NewResponseController(w), filter: readKeyFilter(q), quick: isQuick(q), semaphores: p.semaphores}
	look := time.NewTicker(time.Second)
	defer look.Stop()
	keepAlive := time.NewTicker(keepAlivePeriod)
	defer keepAlive.Stop()
	for next := uint64(0); ; {
		steps, more, ok := p.watch.after(next)
		if next == 0 || !ok {
			next = p.watch.now()
			if !p.sendSnapshot(r.Context(), e, next, sample) {
				return
			}
			continue
		}
		for _, s := range steps {
			if !e.send(&s) {
				return
			}
			next = s.number + 1
		}
		select {
		case <-more:
		case <-keepAlive.C:
			if _, err := w.Write([]byte(": keep-alive\n\n")); err != nil || e.stream.Flush() != nil {
				return
			}
		case <-look.C:
			if !p.source.Leads() { // the reader comes back, and is told by the next leader
				return
			}
		case <-r.Context().Done():
			return
		case <-p.ended.Done():
			return
		}
	}
}

// readSample returns after how many keys a snapshot may end. If the parameter is invalid, it writes
// the error and reports false.
func readSample(w http.ResponseWriter, r *http.Request) (keys int, ok bool) {
	text := r.URL.Query().Get("sample")
	if text == "" {
		return math.MaxInt, true
	}
	err := input.SetCount(&keys, text)
	if err != nil || keys < 1 {
		http.Error(w, "sample must be a positive number of keys", http.StatusBadRequest)
		return 0, false
	}
	return keys, true
}

// keepAlivePeriod keeps an idle stream open behind proxies; nginx closes one after 60 s by default.
const keepAlivePeriod = 15 * time.Second

// events writes server-sent events for one reader. Its methods return false when the reader has gone.
type events struct {
	w          http.ResponseWriter
	stream     *http.ResponseController
	filter     keyFilter
	quick      bool
	semaphores Semaphores
}

// send writes what the reader wants to know of a step.
func (e *events) send(s *step) bool {
	if e.filter == (keyFilter{}) {
		return e.put(s.event())
	}
	var mine []answer.Change
	matches := e.filter.matcher(e.semaphores)
	for _, c := range s.changes {
		if matches([]byte(c.Key)) {
			mine = append(mine, c)
		}
	}
	return len(mine) == 0 || e.write("change", &answer.Changes{Number: s.number, Keys: mine})
}

func (e *events) write(name string, c *answer.Changes) bool { return e.put(eventOf(name, c)) }

func (e *events) put(event []byte) bool {
	_, err := e.w.Write(event)
	return err == nil && e.stream.Flush() == nil
}

func eventOf(name string, c *answer.Changes) []byte {
	if c.Keys == nil {
		c.Keys = []answer.Change{}
	}
	data, _ := json.Marshal(c) // no value of Changes can fail
	return append(append([]byte("event: "+name+"\nretry: 500\ndata: "), data...), "\n\n"...)
}
