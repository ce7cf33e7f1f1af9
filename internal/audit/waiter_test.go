package audit

import (
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

type step = func(locktable.Witness)

func waiter(seq uint64, next locktable.Token, ended locktable.Ending) step {
	e := locktable.WaiterEvent{
		Seq: seq, Op: locktable.WaiterEnded, Client: "web", ID: `u"1`, Serial: 100 + seq, Semaphore: "door", Ended: ended,
		Waited: time.Second, Next: next, Micros: start,
	}
	if ended == 0 {
		e.Op, e.Note = locktable.WaiterPromoted, "10.0.0.5"
	}
	return func(w locktable.Witness) { w.(locktable.WaiterWitness).WaiterChanged(&e) }
}

func cartGrant(token, replaces locktable.Token, keys ...string) step {
	return func(w locktable.Witness) {
		w.Granted(&locktable.GrantEvent{Token: token, Keys: set(keys...), Serial: 7, ID: "cart", Replaces: replaces})
	}
}

func cartEnd(token, next locktable.Token, why locktable.EndReason, ended locktable.Ending, keys ...string) step {
	return func(w locktable.Witness) {
		w.Ended(&locktable.EndEvent{Token: token, Next: next, Keys: set(keys...), Why: why, Serial: 7, ID: "cart", Ended: ended})
	}
}

// buyersLog has a missed offer and a cart change of one reservation, among waiter events and changes.
var buyersLog = []step{
	change(1, 1, locktable.SetSemaphore), waiter(1, 1, locktable.EndedReleased), waiter(2, 1, 0),
	cartGrant(1, 0, "a"), waiter(3, 2, locktable.EndedIdle), cartEnd(1, 2, locktable.ByExpiry, 0, "a"),
	change(2, 2, locktable.PurgeSemaphore), waiter(4, 2, locktable.EndedRemoved),
	cartGrant(2, 0, "a"), cartEnd(2, 3, locktable.ByRelease, 0, "a"), cartGrant(3, 2, "a", "b"),
	cartEnd(3, 4, locktable.ByRelease, locktable.EndedReleased, "a", "b"), waiter(5, 4, locktable.EndedIdle),
}

func dirWith(t *testing.T, steps ...step) string {
	t.Helper()
	dir := t.TempDir()
	write(t, dir, steps...)
	return dir
}

func readDirs(t *testing.T, dirs ...string) (r Report, events []Event) {
	t.Helper()
	var files []string
	for _, dir := range dirs {
		files = append(files, Files(dir)...)
	}
	r, err := Read(files, Filter{}, func(e *Event) error {
		events = append(events, *e)
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return r, events
}

func complete(r Report) bool {
	return len(r.Faults)+len(r.Unproven) == 0 && r.MissingWaiterEvents == 0
}

func TestBuyerEventsAreWrittenOnceAcrossRestarts(t *testing.T) {
	want := write(t, t.TempDir(), buyersLog...)
	for _, text := range []string{
		`"event":"waiter","next":1,"waiter_seq":1,"semaphore_name":"door","client":"web","waited_s":1,"serial":101,"id":"u\"1","ended":"released"}`,
		`"event":"promote","next":1,"waiter_seq":2,`,
		`{"event":"expiry","token":1,"next":2,"keys":["a"],"serial":7,"id":"cart"}`,
		`{"event":"grant","token":3,"keys":["a","b"],"serial":7,"id":"cart","replaces":2}`,
		`{"event":"release","token":3,"next":4,"keys":["a","b"],"serial":7,"id":"cart","ended":"released"}`,
	} {
		if !strings.Contains(want, text) {
			t.Errorf("no %s in\n%s", text, want)
		}
	}
	for stopped := range len(buyersLog) + 1 {
		for _, from := range []int{0, stopped / 2, stopped} {
			if got := write(t, dirWith(t, buyersLog[:stopped]...), buyersLog[from:]...); got != want {
				t.Fatalf("stopped after %d events, replayed from %d:\n%swant\n%s", stopped, from, got, want)
			}
		}
	}
}

func TestBuyerEventsOfOverlappingMembersMerge(t *testing.T) {
	for cut := range len(buyersLog) {
		late, early := dirWith(t, buyersLog[max(cut-3, 0):]...), dirWith(t, buyersLog[:cut+1]...)
		if r, events := readDirs(t, late, early); !complete(r) || r.Grants != 3 || r.Ends != 3 || len(events) != len(buyersLog) {
			t.Errorf("cut at %d: %d events, %+v", cut, len(events), r)
		}
	}
}

func TestFaultsOfBuyerEventsAreFound(t *testing.T) {
	for want, dirs := range map[string][]string{
		"waiter event 1: members disagree": {dirWith(t, buyersLog...), dirWith(t, waiter(1, 1, locktable.EndedIdle))},
		"waiter event 2 follows":           {dirWith(t, buyersLog...), dirWith(t, waiter(2, 4, 0))},
		"while it held token 1":            {dirWith(t, cartGrant(1, 0, "a"), cartGrant(2, 0, "b"))},
		"not released directly before": {dirWith(t,
			cartGrant(1, 0, "a"), cartEnd(1, 2, locktable.ByRelease, 0, "a"), grant(2, "x"), cartGrant(3, 1, "a"))},
	} {
		if r, _ := readDirs(t, dirs...); len(r.Faults) != 1 || !strings.Contains(r.Faults[0], want) {
			t.Errorf("faults %q, want %q", r.Faults, want)
		}
	}
}

func TestWaiterSequenceStartsAgainAfterARestart(t *testing.T) {
	restart := func(w locktable.Witness) { w.(*Log).Restarted(5) }
	dir := t.TempDir()
	for range 3 {
		write(t, dir, restart, waiter(1, 5, locktable.EndedIdle), waiter(2, 5, locktable.EndedIdle))
	}
	if r, events := readDirs(t, dir); !complete(r) || len(events) != 1+6 {
		t.Errorf("%d events, %+v", len(events), r)
	}
}

// The log has no writer here, as with a disk that hangs, so that the test decides when the buffer is emptied.
func TestWaitersNeverCrowdOutGrants(t *testing.T) {
	const crowd, room = 20_000, 4 << 10
	dir := t.TempDir()
	l := &Log{dir: dir, domain: func() string { return "cluster c" }, room: room, waiters: waiterBuffer{room: 100 * room}}
	var all []step
	for seq := range uint64(crowd) {
		all = append(all, waiter(seq+1, 1, locktable.EndedIdle))
	}
	all = append(all, grant(1, "a"), waiter(crowd+1, 2, locktable.EndedRemoved), waiter(crowd+2, 2, 0), grant(2, "b"))
	all = append(all, waiter(crowd+3, 3, locktable.EndedIdle))
	for _, s := range all {
		s(l)
	}
	l.write()
	if err := l.file.Close(); err != nil {
		t.Fatal(err)
	}
	stats := l.Stats()
	r, events := readDirs(t, dir)
	if r.Grants != 2 || stats.Gaps > 0 || len(r.Faults)+len(r.Unproven) > 0 {
		t.Errorf("grants were affected: %+v, %+v", r, stats)
	}
	if r.MissingWaiterEvents == 0 || r.MissingWaiterEvents != stats.DroppedWaiterEvents || len(events)+int(r.MissingWaiterEvents) != len(all) {
		t.Errorf("%d events and %d missing, but %d were dropped of %d", len(events), r.MissingWaiterEvents, stats.DroppedWaiterEvents, len(all))
	}
	if last := events[len(events)-3:]; last[0].Ended != "removed" || last[1].Event != Promote {
		t.Errorf("the operator's changes were dropped: %+v", last)
	}
	r, events = readDirs(t, dir, dirWith(t, all...))
	if !complete(r) || len(events) != len(all) || events[crowd].Event != Grant {
		t.Errorf("with a complete member: %d events, %+v", len(events), r)
	}
}

func TestMembersThatDroppedDifferentWaitersCompleteEachOther(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var members [2][]step
	changes := uint64(0)
	for seq := range uint64(3 * mergeBatch) {
		keeper := random.IntN(2)
		members[keeper] = append(members[keeper], waiter(seq+1, 1, locktable.EndedIdle))
		if seq%1000 == 0 {
			changes++
			members[0] = append(members[0], change(changes, 1, locktable.SetSemaphore))
			members[1] = append(members[1], change(changes, 1, locktable.SetSemaphore))
		}
	}
	r, events := readDirs(t, dirWith(t, members[0]...), dirWith(t, members[1]...))
	if !complete(r) || len(events) != 3*mergeBatch+int(changes) {
		t.Errorf("%d events, %+v", len(events), r)
	}
}

func TestAWaiterIsNotARecentHolder(t *testing.T) {
	dir := dirWith(t, func(w locktable.Witness) {
		e := locktable.WaiterEvent{Seq: 1, Op: locktable.WaiterEnded, Keys: set("a"), Ended: locktable.EndedIdle, Next: 1}
		w.(locktable.WaiterWitness).WaiterChanged(&e)
	})
	if ends, _, err := Last(dir, "a", 10); err != nil || len(ends) > 0 {
		t.Errorf("%+v, %v", ends, err)
	}
	if _, events := readDirs(t, dir); !slices.Equal(events[0].Keys, []string{"a"}) {
		t.Errorf("%+v", events)
	}
}

// Release 5c904c3 wrote the lines of token 1, and d75c9e2 the rest.
const releasedLines = `{"event":"begin","domain":"cluster c"}
{"time":"2026-12-26T03:08:12.329037Z","event":"grant","token":1,"keys":["k"],"client":"-"}
{"time":"2026-12-26T03:08:12.338117Z","event":"release","token":1,"next":2,"keys":["k"],"client":"-","held_s":0.00908}
{"time":"2026-12-26T03:08:16.131327Z","event":"grant","token":2,"keys":["k"],"client":"-"}
{"time":"2026-12-26T03:08:16.140817Z","event":"release","token":2,"next":3,"keys":["k"],"client":"-","held_s":0.00949}
{"time":"2026-12-26T03:08:16.170131Z","event":"semaphore","next":3,"note":"127.0.0.1","seq":1,"semaphore":{"name":"door","change":"set","state":"open","capacity":1}}
{"time":"2026-12-26T03:08:16.175883Z","event":"grant","token":3,"keys":["door#0"],"client":"-","serial":1798254496175573}
`

func TestAFileOfEarlierReleasesContinues(t *testing.T) {
	dir := filepath.Dir(saveAudit(t, releasedLines))
	// A replay repeats the times of the grants.
	const second, third = 1798254496131327, 1798254496175883
	got := write(t, dir, grantAt(2, second, "k"), change(1, 3, locktable.SetSemaphore), grantAt(3, third, "door#0"), // a replay
		waiter(1, 4, 0), cartEnd(3, 4, locktable.ByOperator, locktable.EndedRemoved, "door#0"), cartGrant(4, 0, "door#0"))
	if r, events := readDirs(t, dir); !strings.HasPrefix(got, releasedLines) || !complete(r) || len(events) != 9 {
		t.Errorf("%d events, %+v in\n%s", len(events), r, got)
	}
}

// FuzzRead checks that a second copy of any file adds no grant and no end.
func FuzzRead(f *testing.F) {
	f.Add(twoGrants + `{"event":"waiter","next":3,"waiter_seq":1,"id":"x","ended":"idle"}
{"event":"dropped","next":3,"dropped_seq":9}
{"event":"release","token":2,"next":3,"keys":["b"],"serial":7,"id":"y"}
{"event":"grant","token":3,"keys":["b"],"serial":7,"id":"y","replaces":2}
{"event":"semaphore","next":4,"seq":1,"semaphore":{"name":"door","change":"purge","purged_waiters":2}}
{"event":"restart","next":9}
{"event":"promote","next":9,"waiter_seq":1}
`)
	path := f.TempDir() + "/audit-0.jsonl"
	f.Fuzz(func(t *testing.T, content string) {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
		once, err := readFiles(path)
		if err != nil {
			return
		}
		twice, err := readFiles(path, path)
		if err != nil || twice.Grants != once.Grants || twice.Ends != once.Ends {
			t.Errorf("once %+v, twice %+v, %v", once, twice, err)
		}
	})
}
