package admin

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/answer"
	"github.com/ticketing-go/ticketing/internal/audit"
	"github.com/ticketing-go/ticketing/internal/locktable"
)

// tableSource is the part of a Source that tells of keys: a real lock table, whose clock stands still unless told.
type tableSource struct {
	turn  sync.Mutex
	table *locktable.Table
	now   time.Duration
	walks int
	notes []string // of releases by force
	noted *Notes
}

func (s *tableSource) Reply(*locktable.Reply) {}

// run runs f with the turn.
func (s *tableSource) run(f func(t *locktable.Table)) {
	s.turn.Lock()
	defer s.turn.Unlock()
	if s.table == nil {
		s.table = locktable.New(locktable.Limits{MaxKeys: 1 << 20, MaxWaiters: 1 << 10, MaxTotalWaiters: 1 << 16, MaxRecords: 8, MaxEntries: 256}, 1, s)
		s.table.Commit(s.now, s.table.Begin(s.now, locktable.Proposer{Stint: 1}, locktable.StartTerms{}))
	}
	f(s.table)
	for r := s.table.Propose(s.now); r != nil; r = s.table.Propose(s.now) {
		s.table.Commit(s.now, r)
	}
}

// acquire lets session n of client ask for a key.
func (s *tableSource) acquire(at time.Duration, n int, client, key string) {
	s.now = at
	s.run(func(t *locktable.Table) {
		t.Acquire(at, &locktable.Acquire{
			Session: locktable.Session(n)<<32 | 1, ID: uint64(n), Client: client, Keys: append([]byte{byte(len(key))}, key...),
			Wait: time.Hour, Lease: time.Minute,
		})
	})
}

func (s *tableSource) Leads() bool { return true }

func (s *tableSource) Leader(context.Context) (net.Conn, error) { return nil, errors.New("alone") }

func (s *tableSource) Changes(next *Notes) (before *Notes) {
	s.run(func(t *locktable.Table) {
		before, s.noted = s.noted, next
		if next == nil {
			t.SetChanged(nil)
		} else {
			t.SetChanged(next.Add)
		}
	})
	if before == nil {
		before = &Notes{}
	}
	return before
}

func (s *tableSource) WalkKeys(show func(*locktable.KeyView), between func() bool) bool {
	s.run(func(t *locktable.Table) {
		s.walks++
		for shard := range locktable.Shards {
			t.View(s.now, shard, show)
		}
	})
	return between == nil || between()
}

func (s *tableSource) Key(name []byte, most int) (v locktable.KeyView, queue []Waiter, ok bool) {
	s.run(func(t *locktable.Table) {
		v, ok = t.ViewKey(s.now, name)
		queue = t.ViewQueue(s.now, name, most)
	})
	return v, queue, ok
}

func (s *tableSource) Release(_ context.Context, key []byte, token uint64, note string) (err error) {
	s.run(func(t *locktable.Table) {
		keys := t.HeldWith(key, locktable.Token(token))
		if keys == nil {
			err = ErrNotHeld
			return
		}
		s.notes = append(s.notes, note)
		t.Release(s.now, &locktable.Release{Session: 1 << 56, ID: 1, Token: locktable.Token(token), Keys: keys, Note: note})
	})
	return err
}

func (s *tableSource) Connections(_ context.Context, of []locktable.Session) (list []Connection) {
	for _, id := range of {
		list = append(list, Connection{"web", fmt.Sprint("10.0.0.", int(id>>32), ":1")})
	}
	return list
}

func getJSON(t *testing.T, url string, v any) {
	t.Helper()
	code, body := get(t, url)
	if code != http.StatusOK {
		t.Fatalf("%s: %d %s", url, code, body)
	}
	if err := json.Unmarshal([]byte(body), v); err != nil {
		t.Fatalf("%s: %v in %s", url, err, body)
	}
}

// stuckSale is a table with 3000 keys that are held, of which some have waiters.
func stuckSale(s *tableSource) {
	for i := range 3000 {
		s.acquire(time.Second, 1, "web", fmt.Sprintf("sale/seat-%04d", i))
	}
	s.acquire(time.Second, 2, "box office", "other")
	s.acquire(4*time.Second, 3, "web", "sale/seat-0007")
	for i := range 200 {
		s.acquire(6*time.Second, 10+i, "web", "sale/seat-0042")
	}
	s.acquire(7*time.Second, 2, "web", "sale/new")
	s.acquire(8*time.Second, 2, "web", "sale/new")
	s.now = 9 * time.Second
}

func TestKeysInEachOrder(t *testing.T) {
	src, url := startPages(t)
	stuckSale(&src.tableSource)
	for _, c := range []struct{ query, want string }{
		{"?limit=3", "sale/seat-0042 sale/new sale/seat-0007"}, {"?sort=oldest&limit=3", "sale/seat-0007 sale/seat-0042 sale/new"},
		{"?sort=held&limit=2&prefix=sale/seat-004", "sale/seat-0040 sale/seat-0041"}, {"?sort=held&prefix=oth", "other"},
		{"?sort=stuck&limit=3", "sale/seat-0007 sale/seat-0042 sale/new"}, {"?prefix=none", ""},
	} {
		var got answer.Keys
		getJSON(t, url+"/keys"+c.query, &got)
		var names []string
		for _, k := range got.Keys {
			names = append(names, k.Key)
		}
		if strings.Join(names, " ") != c.want {
			t.Errorf("%s: %q, want %s", c.query, names, c.want)
		}
	}
	var all answer.Keys
	getJSON(t, url+"/keys?limit=1000&sort=held", &all)
	if len(all.Keys) != 1000 || all.Keys[999].Key != "sale/seat-0998" { // "other" is held for as long
		t.Errorf("%d keys, the last is %+v", len(all.Keys), all.Keys[len(all.Keys)-1])
	}
	for _, bad := range []string{"?sort=size", "?limit=0", "?limit=1001", "?limit=x"} {
		if code, _ := get(t, url+"/keys"+bad); code != http.StatusBadRequest {
			t.Errorf("%s: %d, want 400", bad, code)
		}
	}
}

func TestOneKeyWithItsQueue(t *testing.T) {
	src, url := startPages(t)
	stuckSale(&src.tableSource)
	var k answer.KeyWithQueue
	for _, path := range []string{"/keys/sale%2Fseat-0042", "/keys/sale/seat-0042"} {
		k = answer.KeyWithQueue{}
		getJSON(t, url+path, &k)
		if k.Key.Key != "sale/seat-0042" || k.Token != 43 || k.Holder != "web" || k.Address != "10.0.0.1:1" || k.Held != 8 || k.LeaseLeft < 51 ||
			k.LeaseLeft > 53 || k.Waiters != 200 || k.OldestWait != 3 || len(k.Queue) != queueShown {
			t.Errorf("%s: %+v", path, k)
		}
	}
	if w := k.Queue[99]; !reflect.DeepEqual(w, answer.Waiter{Client: "web", Address: "10.0.0.109:1", Waited: 3}) {
		t.Errorf("the hundredth waiter is %+v", w)
	}
	k = answer.KeyWithQueue{}
	if getJSON(t, url+"/keys/none", &k); k.Key != (answer.Key{Key: "none"}) || k.Queue == nil {
		t.Errorf("a free key is told of as %+v", k)
	}
	if code, _ := get(t, url+"/keys/"); code != http.StatusNotFound {
		t.Errorf("no key: %d, want 404", code)
	}
}

// Of the keys that are stuck the one that was held the longest comes first, however long others were waited for.
func TestStuckKeysFirst(t *testing.T) {
	busy := locktable.KeyView{Token: 2, Held: 16 * time.Second, Waiters: 900, OldestWait: time.Hour}
	stuck := locktable.KeyView{Token: 1, Held: time.Minute, Waiters: 1, OldestWait: time.Second}
	alone := locktable.KeyView{Held: time.Hour}
	list := []*locktable.KeyView{&alone, &busy, &stuck}
	slices.SortFunc(list, orders["stuck"])
	if !slices.Equal(list, []*locktable.KeyView{&stuck, &busy, &alone}) {
		t.Errorf("%+v", list)
	}
}

// However many look, there is one walk over all keys a second.
func TestLooksAreShared(t *testing.T) {
	src, url := startPages(t)
	stuckSale(&src.tableSource)
	begin := time.Now()
	for _, query := range []string{"", "?sort=held", "?sort=oldest&limit=5", "", ""} {
		getJSON(t, url+"/keys"+query, &answer.Keys{})
	}
	if most := 1 + int(time.Since(begin)/time.Second); src.walks > most {
		t.Errorf("%d walks, want %d at most", src.walks, most)
	}
}

// A survey shows as many keys as somebody has asked for since the last one, so that two who want to see few and many share it.
func TestSurveyOfManyKeys(t *testing.T) {
	src := &pageSource{}
	stuckSale(&src.tableSource)
	ss := surveys{source: src}
	for i, c := range []struct {
		limit, kept, walks int
		old                bool // the last survey is no longer new
	}{{20, keysKept, 1, false}, {keysMost, keysMost, 2, false}, {20, keysMost, 2, false}, {20, keysMost, 3, true}, {20, keysKept, 4, true}} {
		if c.old {
			ss.last[0].until = time.Time{}
		}
		s, err := ss.of(t.Context(), subject{}, c.limit, func(int) {})
		if err != nil || s.kept != c.kept || src.walks != c.walks || len(s.first["held"]) != c.kept {
			t.Errorf("look %d: %d keys are kept, after %d walks; want %+v", i, s.kept, src.walks, c)
		}
		s.until = time.Now().Add(time.Hour) // new, however slow this machine is
	}
}

func TestAuditPage(t *testing.T) {
	dir := t.TempDir()
	l, err := audit.Open(dir, 0, func() string { return "node" }, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for i, key := range []string{"\x06sale/1", "\x05other", "\x06sale/2"} {
		l.Granted(&locktable.GrantEvent{Token: locktable.Token(i + 1), Keys: locktable.KeySet(key), Micros: uint64(1000+i) * 1e6})
	}
	l.Ended(&locktable.EndEvent{Token: 3, Next: 4, Keys: locktable.KeySet("\x06sale/2"), Client: "web", Why: locktable.ByOperator, Held: 2 * time.Second, Note: "why", Micros: 1005e6})
	if err := l.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	p := newPages(t.Context(), &pageSource{}, Config{AuditDir: dir, Log: slog.New(slog.DiscardHandler)})
	for query, want := range map[string]string{
		"": "1 2 3 3", "?prefix=sale/": "1 3 3", "?since=1001": "2 3 3", "?since=1970-01-01T00:16:41Z&prefix=sale": "3 3", "?since=1006": "",
	} {
		w := httptest.NewRecorder()
		p.audit(w, httptest.NewRequest("GET", "/audit"+query, nil))
		var tokens []string
		for lines := json.NewDecoder(w.Body); lines.More(); {
			var e audit.Event
			if err := lines.Decode(&e); err != nil {
				t.Fatal(err)
			}
			tokens = append(tokens, fmt.Sprint(e.Token))
		}
		if got := strings.Join(tokens, " "); got != want {
			t.Errorf("/audit%s: tokens %q, want %q", query, got, want)
		}
	}
	var holds answer.Holds
	w := httptest.NewRecorder()
	p.holds(w, httptest.NewRequest("GET", "/holds?key=sale/2", nil))
	if err := json.NewDecoder(w.Body).Decode(&holds); err != nil || !holds.Known || holds.Key != "sale/2" || len(holds.Holds) != 1 ||
		holds.Holds[0] != (answer.Hold{Holder: "web", Token: 3, Held: 2, Ended: "1970-01-01T00:16:45.000000Z", How: audit.Forced, Note: "why"}) {
		t.Errorf("/holds: %+v, %v", holds, err)
	}
	_, url := startPages(t)
	if getJSON(t, url+"/holds?key=k", &holds); holds.Known || len(holds.Holds) > 0 {
		t.Errorf("/holds without AUDIT_DIR: %+v", holds)
	}
	if code, _ := get(t, url+"/audit"); code != http.StatusNotFound {
		t.Errorf("without AUDIT_DIR: %d, want 404", code)
	}
}

// An audit that cannot be read to its end does not look like a short one.
func TestAuditThatBreaksOff(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "audit-0.jsonl"), []byte("{\"event\":\"gap\"}\nno JSON\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	p := newPages(t.Context(), &pageSource{}, Config{AuditDir: dir, Log: slog.New(slog.DiscardHandler)})
	node := httptest.NewServer(http.HandlerFunc(p.audit))
	defer node.Close()
	resp, err := http.Get(node.URL + "/audit")
	if err == nil {
		_, err = io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
	}
	if err == nil {
		t.Error("half an audit is sent as a whole one")
	}
}
