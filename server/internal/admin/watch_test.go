package admin

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
)

// watcher reads GET /watch as a page does, for a minute at most.
type watcher struct {
	t         *testing.T
	lines     *bufio.Scanner
	keys      map[string]string // those that are not free
	snapshots int
	number    uint64
	more      bool
}

func watchKeys(t *testing.T, url string) *watcher {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), realtime.Hang)
	t.Cleanup(cancel)
	req, err := http.NewRequestWithContext(ctx, "GET", url, nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := streamReader.Do(req)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode != http.StatusOK || resp.Header.Get("Content-Type") != "text/event-stream" {
		t.Fatalf("%s: %s, %q", url, resp.Status, resp.Header.Get("Content-Type"))
	}
	w := &watcher{t: t, lines: bufio.NewScanner(resp.Body)}
	w.lines.Buffer(nil, 1<<20)
	return w
}

// event takes the next one in.
func (w *watcher) event() {
	w.t.Helper()
	name := ""
	for w.lines.Scan() {
		field, value, _ := strings.Cut(w.lines.Text(), ": ")
		switch field {
		case "event":
			name = value
		case "data":
			var c answer.Changes
			if err := json.Unmarshal([]byte(value), &c); err != nil {
				w.t.Fatal(err)
			}
			if name == "snapshot" {
				w.keys = map[string]string{}
				w.snapshots++
			} else if c.Number < w.number {
				w.t.Fatalf("number %d behind %d", c.Number, w.number)
			}
			w.number, w.more = c.Number, c.More
			for _, k := range c.Keys {
				if w.keys[k.Key] = k.State; k.State == answer.Free {
					delete(w.keys, k.Key)
				}
			}
			return
		}
	}
	w.t.Fatalf("the stream has ended: %v", w.lines.Err())
}

// until takes events in until it knows these keys, as "key state", and no others.
func (w *watcher) until(want ...string) {
	w.t.Helper()
	for {
		if w.snapshots > 0 && !w.more {
			same := len(w.keys) == len(want)
			for _, line := range want {
				key, state, _ := strings.Cut(line, " ")
				same = same && w.keys[key] == state
			}
			if same {
				return
			}
		}
		w.event()
	}
}

func TestWatch(t *testing.T) {
	src, url := startPages(t)
	src.acquire(time.Second, 1, "web", "sale/1")
	src.acquire(time.Second, 1, "web", "other")
	all, sale := watchKeys(t, url+"/watch"), watchKeys(t, url+"/watch?prefix=sale/")
	all.until("sale/1 held", "other held")
	sale.until("sale/1 held")
	src.acquire(2*time.Second, 2, "web", "sale/1")
	src.acquire(2*time.Second, 2, "web", "sale/2")
	src.acquire(2*time.Second, 2, "web", "k")
	all.until("sale/1 waited", "other held", "sale/2 held", "k held")
	sale.until("sale/1 waited", "sale/2 held")
	for _, want := range [][]string{{"sale/1 held", "sale/2 held"}, {"sale/2 held"}} {
		src.run(func(table *locktable.Table) {
			v, _ := table.ViewKey(src.now, []byte("sale/1"))
			table.Release(src.now, &locktable.Release{Session: 1 << 56, Token: v.Token, Keys: locktable.KeySet("\x06sale/1")})
		})
		sale.until(want...)
	}
	if all.snapshots != 1 || sale.snapshots != 1 {
		t.Errorf("%d and %d snapshots, want one each", all.snapshots, sale.snapshots)
	}
}

// Who has fallen behind what is kept gets a new snapshot, and never a gap; so does everybody when the notes ran over.
func TestWatchersThatFallBehind(t *testing.T) {
	w := newWatch(nil)
	w.take(notesOf("a", 1))
	w.take(notesOf("b", 1))
	if steps, _, ok := w.after(1); !ok || len(steps) != 2 || steps[1].changes[0] != (answer.Change{Key: "b0", State: answer.Held}) {
		t.Fatalf("steps %+v, %v", steps, ok)
	}
	if steps, _, ok := w.after(3); !ok || len(steps) != 0 {
		t.Errorf("who has read all gets %+v, %v", steps, ok)
	}
	for i := range 5 {
		w.take(notesOf(fmt.Sprint("c", i, "-"), maxKeptChanges/4))
	}
	if _, _, ok := w.after(2); ok {
		t.Error("a reader goes on behind a gap")
	}
	if w.kept > maxKeptChanges {
		t.Errorf("%d changes are kept, want %d at most", w.kept, maxKeptChanges)
	}
	last := w.now()
	over := notesOf("d", 1)
	for !over.lost {
		over.Add(make([]byte, 128), locktable.Held)
	}
	w.take(over)
	if _, _, ok := w.after(last); ok {
		t.Error("a reader goes on though changes were not noted")
	}
	if _, _, ok := w.after(w.now()); !ok {
		t.Error("a reader with a new snapshot cannot go on")
	}
}

func notesOf(prefix string, n int) *Notes {
	notes := &Notes{}
	for i := range n {
		notes.Add([]byte(fmt.Sprint(prefix, i)), locktable.Free)
		notes.Add([]byte(fmt.Sprint(prefix, i)), locktable.Held)
	}
	return notes
}

// Readers that take nothing are bounded in number and in what they cost, and lock nobody out of the other pages.
func TestSlowWatchers(t *testing.T) {
	src, url := startPages(t)
	stuckSale(&src.tableSource)
	refused := 0
	for range maxStreams + 20 {
		c, err := net.Dial("tcp", strings.TrimPrefix(url, "http://"))
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		fmt.Fprint(c, "GET /watch HTTP/1.1\r\nHost: localhost\r\nAuthorization: Bearer "+adminToken+"\r\n\r\n")
		_ = c.SetReadDeadline(time.Now().Add(realtime.Hang))
		status, err := bufio.NewReaderSize(c, 16).ReadString('\n')
		if err != nil {
			t.Fatal(err)
		}
		if strings.Contains(status, "503") {
			refused++
		}
	}
	if refused != 20 {
		t.Errorf("%d of %d were refused, want 20", refused, maxStreams+20)
	}
	if code, _ := get(t, url+"/keys"); code != http.StatusOK {
		t.Errorf("/keys beside them: %d", code)
	}
}

// Nothing is noted while nobody watches.
func TestNobodyWatches(t *testing.T) {
	src, url := startPages(t)
	noted := func() (yes bool) {
		src.run(func(*locktable.Table) { yes = src.noted != nil })
		return yes
	}
	for range 2 {
		if noted() {
			t.Fatal("keys are noted for nobody")
		}
		ctx, cancel := context.WithCancel(t.Context())
		req, _ := http.NewRequestWithContext(ctx, "GET", url+"/watch", nil)
		resp, err := streamReader.Do(req)
		if err != nil {
			t.Fatal(err)
		}
		if !noted() {
			t.Error("keys are not noted for a reader")
		}
		cancel()
		resp.Body.Close()
		tick := time.NewTicker(5 * time.Millisecond)
		for end := time.Now().Add(realtime.Hang); noted() && time.Now().Before(end); {
			<-tick.C
		}
		tick.Stop()
	}
}

// However much is noted between two looks, none of it is copied to make room for more: whoever has the turn would wait for that. A copy
// needs memory, which counts the same however busy the machine is.
func TestNotesAreNotCopied(t *testing.T) {
	const keys, most = 1000, 10 << 20 // 8 MB are noted
	var names [keys][]byte
	for i := range names {
		names[i] = fmt.Appendf(nil, "sale/seat-%07d", i)
	}
	notes := &Notes{}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i := 0; !notes.lost; i++ {
		notes.Add(names[i%keys], locktable.KeyState(i/keys%2))
	}
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; took > most {
		t.Errorf("%d bytes were taken for notes, want %d at most", took, most)
	}
	if n := len(notes.changes()); n != keys {
		t.Errorf("%d keys have changed, want %d", n, keys)
	}
}
