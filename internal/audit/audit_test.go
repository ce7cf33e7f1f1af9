package audit

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

const start = 1_765_960_000_000_007 // microseconds since 1970

func set(keys ...string) (s locktable.KeySet) {
	for _, k := range keys {
		s = append(append(s, byte(len(k))), k...)
	}
	return s
}

func grant(token uint64, keys ...string) func(locktable.Witness) {
	return func(w locktable.Witness) {
		w.Granted(&locktable.GrantEvent{Token: locktable.Token(token), Keys: set(keys...), Client: "web", Waited: 1500 * time.Millisecond, Micros: start + token})
	}
}

func end(token, next uint64, why locktable.EndReason, keys ...string) func(locktable.Witness) {
	return func(w locktable.Witness) {
		e := locktable.EndEvent{Token: locktable.Token(token), Next: locktable.Token(next), Keys: set(keys...), Client: "web", Why: why, Held: time.Second, Micros: start + next}
		if why == locktable.ByOperator {
			e.Note = `anna: "gone" & away`
		}
		w.Ended(&e)
	}
}

func restored(next uint64) func(locktable.Witness) {
	return func(w locktable.Witness) { w.Restored(locktable.Token(next)) }
}

// write has a member of the cluster c tell its audit of events, and returns what the directory then holds.
func write(t *testing.T, dir string, events ...func(locktable.Witness)) string {
	t.Helper()
	l, err := Open(dir, 0, func() string { return "cluster c" }, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	for _, e := range events {
		e(l)
	}
	if err := l.Close(t.Context()); err != nil {
		t.Fatal(err)
	}
	var all []byte
	for _, path := range Files(dir) {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, b...)
	}
	return string(all)
}

func TestLines(t *testing.T) {
	got := write(t, t.TempDir(), grant(1, "a", "größe"), end(1, 2, locktable.ByRelease, "a", "größe"), grant(2, "a"), end(2, 3, locktable.ByOperator, "a"))
	want := `{"event":"begin","domain":"cluster c"}
{"time":"2025-12-17T08:26:40.000008Z","event":"grant","token":1,"keys":["a","größe"],"client":"web","waited_s":1.5}
{"time":"2025-12-17T08:26:40.000009Z","event":"release","token":1,"next":2,"keys":["a","größe"],"client":"web","held_s":1}
{"time":"2025-12-17T08:26:40.000009Z","event":"grant","token":2,"keys":["a"],"client":"web","waited_s":1.5}
{"time":"2025-12-17T08:26:40.00001Z","event":"forced","token":2,"next":3,"keys":["a"],"client":"web","held_s":1,"note":"anna: \"gone\" \u0026 away"}
`
	want = strings.Replace(want, "40.00001Z", "40.000010Z", 1)
	if got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	for text := range strings.Lines(got) {
		var e Event
		if err := json.Unmarshal([]byte(text), &e); err != nil {
			t.Errorf("%v in %s", err, text)
		}
	}
}

// What a member applies again after a restart is written once, whether it begins with a snapshot, the whole log, or within an
// end; and a line that a crash cut off is written anew.
func TestAfterARestartEachEventIsThereOnce(t *testing.T) {
	log := []func(locktable.Witness){
		grant(1, "a"), grant(2, "b"), grant(3, "c"), end(1, 4, locktable.ByRelease, "a"), end(3, 4, locktable.ByExpiry, "c"),
		end(2, 4, locktable.ByRelease, "b"), grant(4, "a"), end(4, 5, locktable.ByRelease, "a"), grant(5, "a"),
	}
	want := write(t, t.TempDir(), log...)
	for stopped := range len(log) {
		for from := range stopped + 1 {
			dir := t.TempDir()
			write(t, dir, log[:stopped]...)
			if files := Files(dir); len(files) > 0 {
				f, err := os.OpenFile(files[0], os.O_APPEND|os.O_WRONLY, 0)
				if err != nil {
					t.Fatal(err)
				}
				fmt.Fprint(f, `{"time":"2025-12-1`)
				f.Close()
			}
			if got := write(t, dir, log[from:]...); got != want {
				t.Fatalf("stopped after %d events, again from %d:\n%swant\n%s", stopped, from, got, want)
			}
		}
	}
}

// A member that begins again from a snapshot at the position that its audit has reached reads ends once more that are written there.
func TestARestoreForgetsNoEnds(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, grant(1, "a"), grant(2, "b"), end(1, 3, locktable.ByRelease, "a"))
	write(t, dir, restored(3), end(1, 3, locktable.ByRelease, "a"), end(2, 3, locktable.ByRelease, "b"))
	if r, events := check(t, Filter{}, dir); len(r.Faults) > 0 || len(events) != 4 {
		t.Errorf("faults %q, events %q; want two grants and two ends", r.Faults, events)
	}
}

func check(t *testing.T, want Filter, dirs ...string) (Report, []string) {
	t.Helper()
	var paths, events []string
	for _, dir := range dirs {
		paths = append(paths, Files(dir)...)
	}
	r, err := Read(paths, want, func(e *Event) error {
		events = append(events, fmt.Sprint(e.Event, " ", e.Token))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return r, events
}

// The files of members that were each away for a while make one whole.
func TestMergedFilesAreWhole(t *testing.T) {
	one, two := t.TempDir(), t.TempDir()
	write(t, one, grant(1, "a"), end(1, 2, locktable.ByRelease, "a"), grant(2, "a"), end(2, 3, locktable.ByRelease, "a"), grant(3, "b"), restored(5), grant(5, "c"))
	write(t, two, grant(1, "a"), restored(3), grant(3, "b"), end(3, 4, locktable.ByExpiry, "b"), grant(4, "b"), end(4, 5, locktable.ByRelease, "b"), grant(5, "c"))
	r, events := check(t, Filter{}, one, two)
	want := []string{"grant 1", "release 1", "grant 2", "release 2", "grant 3", "expiry 3", "grant 4", "release 4", "grant 5"}
	if !slices.Equal(events, want) || len(r.Faults) > 0 || len(r.Unproven) > 0 || r.Grants != 5 || r.Ends != 4 {
		t.Errorf("%+v, events %q; want all of %q", r, events, want)
	}
	if r, _ := check(t, Filter{}, one); len(r.Faults) > 0 || len(r.Unproven) != 1 {
		t.Errorf("one member alone: %+v, want one stretch unproven", r)
	}
	if _, events := check(t, Filter{Keys: []string{"b"}, Tokens: []uint64{4}}, one, two); !slices.Equal(events, []string{"grant 4", "release 4"}) {
		t.Errorf("of key b and token 4: %q", events)
	}
}

// A file that was only begun when the power failed does not keep the others from being read.
func TestFilesThatWereOnlyBegun(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, grant(1, "a"), end(1, 2, locktable.ByRelease, "a"))
	for name, text := range map[string]string{"audit-20990101T000000.000000.jsonl": "", "audit-20990101T000001.000000.jsonl": `{"event":"beg`} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	if r, lines := check(t, Filter{}, dir); r.Grants != 1 || r.Ends != 1 || len(lines) != 2 {
		t.Errorf("%+v, %q", r, lines)
	}
}

// A file that AUDIT_DAYS deletes while the audit is copied does not break the copy off.
func TestCopyWhileAFileIsDeleted(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, grant(1, "a"))
	if err := os.Symlink("deleted", filepath.Join(dir, "audit-20010101T000000.000000.jsonl")); err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	if err := Copy(&out, dir, "", time.Time{}); err != nil || !strings.Contains(out.String(), `"token":1`) {
		t.Errorf("%q, %v", out.String(), err)
	}
}

// A file that AUDIT_DAYS deletes while the audit is read is no damage, whether Read has already looked at it or not.
func TestReadWhileFilesAreDeleted(t *testing.T) {
	dir := t.TempDir()
	write(t, dir, grant(1, "a"))
	listed := filepath.Join(dir, "audit-20010101T000000.000000.jsonl")
	if err := os.Symlink("deleted", listed); err != nil {
		t.Fatal(err)
	}
	looked := filepath.Join(dir, "audit-20990101T000000.000000.jsonl")
	if err := os.WriteFile(looked, []byte(`{"event":"begin","domain":"cluster d"}`+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	r, err := Read(Files(dir), Filter{}, func(*Event) error { return os.Remove(looked) })
	if err != nil || r.Files != 1 || r.Grants != 1 || len(r.Faults)+len(r.Unproven) > 0 {
		t.Errorf("%+v, %v; want the one grant of the one file that is there", r, err)
	}
	if _, err := Read([]string{dir}, Filter{}, nil); err == nil || strings.Contains(err.Error(), "domain") {
		t.Errorf("what cannot be read: %v; want the reason", err)
	}
}

func TestFaultsAreFound(t *testing.T) {
	for _, c := range []struct {
		name, want string
		events     []func(locktable.Witness)
	}{
		{"two holders", `key "a" was granted to token 2 while token 1 held it`, []func(locktable.Witness){grant(1, "a"), grant(2, "a")}},
		{"a set", `key "b" was granted`, []func(locktable.Witness){grant(1, "a", "b"), grant(2, "b", "c")}},
		{"a token left out", "tokens 2 to 3 were never granted", []func(locktable.Witness){grant(1, "a"), grant(4, "b")}},
		{"an end of nothing", `token 1 released key "b"`, []func(locktable.Witness){grant(1, "a"), end(1, 2, locktable.ByRelease, "b")}},
	} {
		dir := t.TempDir()
		write(t, dir, c.events...)
		if r, _ := check(t, Filter{}, dir); len(r.Faults) != 1 || !strings.Contains(r.Faults[0], c.want) {
			t.Errorf("%s: %q, want %q", c.name, r.Faults, c.want)
		}
	}
	one, two := t.TempDir(), t.TempDir()
	write(t, one, grant(1, "a"))
	write(t, two, grant(1, "b"))
	if r, _ := check(t, Filter{}, one, two); len(r.Faults) != 1 || !strings.Contains(r.Faults[0], "members disagree") {
		t.Errorf("two members disagree: %q", r.Faults)
	}
}

// A node alone that is killed takes along what it has not written yet, and nobody else has it. Its next start says so; after a stop
// in order nothing is missing.
func TestANodeAloneThatWasKilled(t *testing.T) {
	restarted := func(next uint64) func(locktable.Witness) {
		return func(w locktable.Witness) { w.(*Log).Restarted(locktable.Token(next)) }
	}
	for _, killed := range []bool{false, true} {
		dir := t.TempDir()
		write(t, dir, restarted(1), grant(1, "a"), end(1, 2, locktable.ByRelease, "a"), grant(2, "b"))
		if killed {
			path := Files(dir)[0]
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			lines := slices.Collect(strings.Lines(string(text)))
			if err := os.WriteFile(path, []byte(strings.Join(lines[:len(lines)-1], "")), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write(t, dir, restarted(1025)) // nothing comes
		write(t, dir, restarted(2049), grant(2049, "b"), end(2049, 2050, locktable.ByRelease, "b"))
		r, _ := check(t, Filter{}, dir)
		if want := map[bool]int{true: 1}[killed]; len(r.Faults) > 0 || len(r.Unproven) != want || r.Grants != 3 {
			t.Errorf("killed %v: %d grants, faults %q, unproven %q; want %d stretches", killed, r.Grants, r.Faults, r.Unproven, want)
		}
	}
}

// A line that is in a file twice is no second member's.
func TestALineThatIsThereTwice(t *testing.T) {
	events := []func(locktable.Witness){grant(1, "a"), end(1, 2, locktable.ByRelease, "a"), grant(2, "b"), grant(3, "c")}
	lines := slices.Collect(strings.Lines(write(t, t.TempDir(), events...))) // the first says what the file is
	for twice := 1; twice < len(lines); twice++ {
		for at := twice + 1; at <= len(lines); at++ {
			path := filepath.Join(t.TempDir(), "audit-1.jsonl")
			text := strings.Join(slices.Insert(slices.Clone(lines), at, lines[twice]), "")
			if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
				t.Fatal(err)
			}
			if r, err := Read([]string{path}, Filter{}, func(*Event) error { return nil }); err != nil || len(r.Faults) == 0 {
				t.Errorf("line %d again behind line %d: no fault, error %v", twice, at, err)
			}
		}
	}
}

// A disk that hangs or is full holds nobody up. What is missing is said in the file as soon as it takes lines again.
func TestADiskThatTakesNothing(t *testing.T) {
	dir := t.TempDir()
	var log bytes.Buffer
	l := &Log{dir: dir, room: 64 << 10, domain: func() string { return "cluster c" }, log: slog.New(slog.NewTextHandler(&log, nil)), quit: make(chan struct{}), ended: make(chan struct{})}
	write := func() string { // what run does now and then
		l.write()
		b, _ := os.ReadFile(append(Files(dir), "")[0]) // none: empty
		return string(b)
	}
	grant(1, "a")(l)
	write()
	big := strings.Repeat("k", 128)
	token := uint64(2)
	for ; l.lostAt == 0; token++ { // the writer hangs
		grant(token, big[:100]+fmt.Sprint(token))(l)
	}
	first := l.lostAt
	l.room += headBytes      // however little was left
	grant(token, "short")(l) // finds room, where a longer one did not
	write()
	grant(token+1, "b")(l)
	if got, want := write(), fmt.Sprintf(`{"event":"gap","from":%d,"next":%d}`, first, token); !strings.Contains(got, want) {
		t.Errorf("no %s at the end: %s", want, got[max(0, len(got)-400):])
	}
	if l.Stats().Gaps != 1 {
		t.Errorf("%d gaps are counted, want 1", l.Stats().Gaps)
	}

	// Now the directory is gone for a while, and the file cannot be written.
	l.file.Close()
	grant(token+2, "c")(l)
	away := filepath.Join(filepath.Dir(dir), "away")
	if err := os.Rename(dir, away); err != nil {
		t.Fatal(err)
	}
	l.write()
	if !strings.Contains(log.String(), "AUDIT_DIR") {
		t.Errorf("the log says nothing of it: %q", log.String())
	}
	before := l.Stats()
	grant(token+3, "lost too")(l)
	l.write()
	if s := l.Stats(); s.Behind <= before.Behind || s.Lines != before.Lines {
		t.Errorf("while nothing can be written: %+v, then %+v; want it to be further behind, and no more lines", before, s)
	}
	if err := os.Rename(away, dir); err != nil {
		t.Fatal(err)
	}
	if l.write(); l.Stats().Behind != 0 {
		t.Errorf("%v behind when the disk takes something again", l.Stats().Behind)
	}
	grant(token+4, "d")(l)
	l.write()
	if behind := l.Stats().Behind; behind != 0 {
		t.Errorf("%v behind when all is written", behind)
	}
	if r, _ := check(t, Filter{}, dir); len(r.Faults) > 0 || len(r.Unproven) != 2 {
		t.Errorf("faults %q, unproven %q; want no fault and two stretches", r.Faults, r.Unproven)
	}
}

// The last events of a burst may find no room. The file says so without a further event, and before it says that the node has stopped.
func TestTheLastEventsFindNoRoom(t *testing.T) {
	for _, c := range []struct {
		last func(locktable.Witness)
		want string
	}{
		{grant(2, "b"), `{"event":"gap","from":2,"next":3}` + "\n" + `{"event":"stop","next":3}` + "\n"},
		{end(1, 2, locktable.ByRelease, "a"), `{"event":"gap","from":2,"next":2}` + "\n" + `{"event":"stop","next":2}` + "\n"},
	} {
		dir := t.TempDir()
		l := &Log{dir: dir, room: 1 << 10, domain: func() string { return "node" }, log: slog.New(slog.DiscardHandler), quit: make(chan struct{}), ended: make(chan struct{})}
		l.Restarted(1)
		grant(1, "a")(l)
		l.room = 0
		c.last(l)
		go l.run() // until Close
		if err := l.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		text, err := os.ReadFile(Files(dir)[0])
		if err != nil {
			t.Fatal(err)
		}
		if !strings.HasSuffix(string(text), c.want) || l.Stats().Gaps != 1 {
			t.Errorf("%d gaps are counted, want 1, and the file is\n%swant at its end\n%s", l.Stats().Gaps, text, c.want)
		}
		if r, _ := check(t, Filter{}, dir); len(r.Faults) > 0 || len(r.Unproven) != 1 {
			t.Errorf("faults %q, unproven %q; want one stretch", r.Faults, r.Unproven)
		}
	}
}

func TestCloseWaitsForNoDisk(t *testing.T) {
	l := &Log{quit: make(chan struct{}), ended: make(chan struct{})} // nobody writes
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := l.Close(ctx); err == nil {
		t.Error("nothing was written, and nobody is told")
	}
}

// The last holds of a key are found from the end of the audit, over blocks and files, and no further back than may be read.
func TestLast(t *testing.T) {
	dir := t.TempDir()
	var text strings.Builder
	row := func(event string, token int, key string) {
		fmt.Fprintf(&text, `{"time":"2026-01-31T20:00:%02d.000000Z","event":%q,"token":%d,"next":%d,"keys":[%q],"client":"seat"}`+"\n", token%60, event, token, token+1, key)
	}
	files, token := 0, 0
	next := func() {
		files++
		if err := os.WriteFile(filepath.Join(dir, fmt.Sprintf("audit-%d.jsonl", files)), []byte(text.String()), 0o600); err != nil {
			t.Fatal(err)
		}
		text.Reset()
	}
	for range 2 {
		for text.Len() < 5*blockBytes/2 {
			token++
			key := "other"
			if token%5000 == 0 {
				key = "seat"
			}
			row(Grant, token, key)
			row(Release, token, key)
		}
		next()
	}
	row(Expiry, 1_000_000, "seat")
	text.WriteString(`{"time":"2026-01-31T20:00:00.000000Z","event":"release","token":9,"keys":["seat"]`) // still being written
	next()

	last := token / 5000 * 5000
	for _, most := range []int{1, 3, 1000} {
		ends, since, err := Last(dir, "seat", most)
		want := []uint64{1_000_000}
		for n := last; n > 0; n -= 5000 {
			want = append(want, uint64(n))
		}
		want = want[:min(len(want), most)]
		var got []uint64
		for _, e := range ends {
			got = append(got, e.Token)
		}
		if err != nil || since != "" || !slices.Equal(got, want) || ends[0].Event != Expiry {
			t.Errorf("the last %d: %v, since %q, %v; want %v", most, got, since, err, want)
		}
	}
	if ends, _, err := Last(dir, "nobody's", 3); err != nil || len(ends) != 0 {
		t.Errorf("%+v, %v of a key that nobody had", ends, err)
	}
	b := lookBack{key: "seat", quoted: []byte(`"seat"`), most: 1000, left: blockBytes}
	if err := b.file(Files(dir)[1]); err != nil || b.left > 0 || b.oldest == "" || len(b.ends) == 0 || len(b.ends) > 2 {
		t.Errorf("one block: %d ends, oldest %q, %v", len(b.ends), b.oldest, err)
	}
}

// Times are written as package strconv would, digit by digit.
func TestSeconds(t *testing.T) {
	for _, micros := range []int64{1, 10, 999_999, 1_000_000, 1_000_001, 1_500_000, 59_999_990, 86_400_000_000, 100_000_000_000_100} {
		d := time.Duration(micros) * time.Microsecond
		var l line
		l.seconds("s", d)
		if want := `,"s":` + strconv.FormatFloat(d.Seconds(), 'f', -1, 64); string(l.b) != want {
			t.Errorf("%v is written as %s, want %s", d, l.b, want)
		}
	}
}

// Files are deleted when their last event is too old, the one that is written never, and the log says which.
func TestOldFilesAreDeleted(t *testing.T) {
	const day = 24 * time.Hour
	for _, keep := range []time.Duration{0, 90 * day} {
		dir := t.TempDir()
		for name, age := range map[string]time.Duration{"audit-1.jsonl": 91 * day, "audit-2.jsonl": 89 * day, "notes.txt": 200 * day} {
			path, at := filepath.Join(dir, name), time.Now().Add(-age)
			if err := os.WriteFile(path, []byte("{}\n"), 0o600); err != nil {
				t.Fatal(err)
			}
			if err := os.Chtimes(path, at, at); err != nil {
				t.Fatal(err)
			}
		}
		var said bytes.Buffer
		l, err := Open(dir, keep, func() string { return "c" }, slog.New(slog.NewTextHandler(&said, nil)))
		if err != nil {
			t.Fatal(err)
		}
		grant(1, "k")(l)
		if err := l.Close(t.Context()); err != nil {
			t.Fatal(err)
		}
		_, err = os.Stat(filepath.Join(dir, "audit-1.jsonl"))
		if deleted := os.IsNotExist(err); deleted != (keep > 0) || strings.Contains(said.String(), "audit-1.jsonl") != deleted {
			t.Errorf("kept for %v: deleted %t, and the log says %q", keep, deleted, said.String())
		}
		if left, err := os.ReadDir(dir); err != nil || len(left) < 3 { // another one, the notes, and what is being written
			t.Errorf("kept for %v: %v are left, %v", keep, left, err)
		}
	}
}

// However much waits for a slow disk, none of it is copied to make room for more: whoever has the turn would wait for that. A copy needs
// memory, which counts the same however busy the machine is.
func TestWhatWaitsIsNotCopied(t *testing.T) {
	const pairs, most = 20_000, 6 << 20 // 4.2 MB wait
	dir := t.TempDir()
	l := &Log{dir: dir, room: maxWaitingBytes, domain: func() string { return "node" }, log: slog.New(slog.DiscardHandler)}
	g := locktable.GrantEvent{Keys: set("sale/seat-0000001"), Client: "checkout"}
	e := locktable.EndEvent{Keys: g.Keys, Client: "checkout", Why: locktable.ByRelease}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	for i := range uint64(pairs) {
		g.Token, g.Micros = locktable.Token(i+1), start+i
		e.Token, e.Next, e.Micros = g.Token, g.Token+1, start+i
		l.Granted(&g)
		l.Ended(&e)
	}
	runtime.ReadMemStats(&after)
	if took := after.TotalAlloc - before.TotalAlloc; took > most {
		t.Errorf("%d bytes were taken for events that wait, want %d at most", took, most)
	}
	l.write()
	if r, _ := check(t, Filter{}, dir); r.Grants != pairs || r.Ends != pairs || len(r.Faults)+len(r.Unproven) > 0 {
		t.Errorf("%d grants and %d ends are written, want %d of each; faults %q, unproven %q", r.Grants, r.Ends, pairs, r.Faults, r.Unproven)
	}
}
