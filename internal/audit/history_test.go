package audit

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// record is a committed event.
type record struct {
	name  string // as eventName gives it
	tell  func(*Log)
	after uint64 // the next token after the event
}

func eventName(e *Event) string {
	return fmt.Sprintf("%s %d", e.Event, e.Token+e.Seq+e.WaiterSeq)
}

func keyOf(token uint64) string { return fmt.Sprint("seat-", token%5) }

func granted(token uint64) record {
	return record{fmt.Sprint(Grant, " ", token), func(l *Log) { grant(token, keyOf(token))(l) }, token + 1}
}

func released(token, next uint64) record {
	return record{fmt.Sprint(Release, " ", token), func(l *Log) { end(token, next, locktable.ByRelease, keyOf(token))(l) }, next}
}

// honestTable commits random events that break no rule.
type honestTable struct {
	next, seq, waiterSeq uint64
	holders              []uint64 // their tokens
	selling              bool     // it turns now and then, so that ends come in runs
}

func (h *honestTable) commit(random *rand.Rand) record {
	next := locktable.Token(h.next)
	micros := start + h.next
	if random.IntN(4) == 0 {
		h.selling = !h.selling
	}
	keyIsFree := !slices.ContainsFunc(h.holders, func(token uint64) bool { return keyOf(token) == keyOf(h.next) })
	switch {
	case h.selling && keyIsFree:
		h.holders = append(h.holders, h.next)
		h.next++
		return granted(h.next - 1)
	case len(h.holders) > 0 && random.IntN(4) > 0:
		i := random.IntN(len(h.holders))
		token := h.holders[i]
		h.holders = slices.Delete(h.holders, i, i+1)
		return released(token, h.next)
	case random.IntN(2) == 0:
		h.seq++
		e := locktable.SemaphoreEvent{Seq: h.seq, Next: next, Micros: micros}
		return record{fmt.Sprint(Semaphore, " ", h.seq), func(l *Log) { l.SemaphoreChanged(&e) }, h.next}
	}
	h.waiterSeq++
	e := locktable.WaiterEvent{Seq: h.waiterSeq, Next: next, Micros: micros, Op: locktable.WaiterEnded, Ended: locktable.EndedIdle}
	return record{fmt.Sprint(Waiter, " ", h.waiterSeq), func(l *Log) { l.WaiterChanged(&e) }, h.next}
}

// history plays random steps to two logs, of which only the first rotates. It takes the place of their goroutines.
type history struct {
	t      *testing.T
	random *rand.Rand
	dirs   [2]string
	logs   [2]*Log
	steps  []string

	table    honestTable
	records  []record
	applied  int // how many of the records the node has applied
	snapshot int // how many of them its snapshot contains

	unwritten []record
	written   map[string]bool
	position  uint64 // the next token after the written events
	doubtful  bool   // the node has had a reason to record a gap
}

func newHistory(t *testing.T, random *rand.Rand) *history {
	h := &history{t: t, random: random, dirs: [2]string{t.TempDir(), t.TempDir()}, table: honestTable{next: 1}, written: map[string]bool{}}
	h.start()
	t.Cleanup(h.kill)
	return h
}

func (h *history) note(step string) { h.steps = append(h.steps, step) }

func (h *history) each(do func(*Log)) {
	for _, l := range h.logs {
		do(l)
	}
}

func (h *history) start() {
	for i, dir := range h.dirs {
		h.logs[i] = &Log{dir: dir, room: maxWaitingBytes, domain: func() string { return "c" }, log: slog.New(slog.DiscardHandler)}
		h.logs[i].waiters.room = maxWaiterBytes
	}
}

func (h *history) kill() {
	h.unwritten = nil
	h.each(func(l *Log) { _ = l.file.Close() }) // it may have no file
}

func (h *history) apply() {
	if h.applied == len(h.records) {
		h.records = append(h.records, h.table.commit(h.random))
	}
	r := h.records[h.applied]
	h.applied++
	h.note(r.name)
	h.each(r.tell)
	h.unwritten = append(h.unwritten, r)
}

func (h *history) applyUpTo(count int) {
	for h.applied < count {
		h.apply()
	}
}

func (h *history) write() {
	h.note("write")
	h.each(func(l *Log) {
		l.write()
		l.dirty = false // saves the time of a sync
	})
	for _, r := range h.unwritten {
		h.written[r.name] = true
		h.position = max(h.position, r.after)
	}
	h.unwritten = nil
	h.verify()
}

// fill makes the next write begin a file, unless this one is empty.
func (h *history) fill() {
	if len(h.written) == 0 {
		return
	}
	h.note("fill")
	h.logs[0].open()
	h.logs[0].maxSize = 0
}

// move renames the current file, which keeps its place among the others.
func (h *history) move() {
	if file := h.logs[0].file; file != nil && len(h.written) > 0 {
		h.write()
		h.note("move")
		_ = os.Rename(file.Name(), file.Name()+".jsonl") // it may have been moved already
	}
}

// age makes the next grant begin a file.
func (h *history) age() {
	h.note("age")
	h.logs[0].open()
	h.logs[0].keep = day
	h.logs[0].begun = time.Now().Add(-day)
}

// restore installs the snapshot. It names only the next token, so the log must doubt that it has all ends before that token,
// unless it has that token's grant.
func (h *history) restore() {
	h.applied = h.snapshot
	if h.snapshot == 0 {
		return
	}
	next := h.records[h.snapshot-1].after
	h.note(fmt.Sprint("restore ", next))
	h.doubtful = h.doubtful || next >= h.position
	h.each(func(l *Log) { l.Restored(locktable.Token(next)) })
}

func (h *history) takeSnapshot() {
	h.write()
	h.note("snapshot")
	h.snapshot = h.applied
}

func (h *history) restartAndReplay() {
	h.note("kill")
	h.kill()
	h.start()
	h.restore()
	for range h.random.IntN(2 * (len(h.records) - h.applied + 1)) {
		h.apply()
	}
}

// catchUp skips some events with the leader's snapshot.
func (h *history) catchUp() {
	for range 1 + h.random.IntN(3) {
		h.records = append(h.records, h.table.commit(h.random))
	}
	h.snapshot = len(h.records)
	h.restore()
}

// restartAlone restarts a standalone node that keeps only its tokens.
func (h *history) restartAlone(killed bool) {
	if killed {
		h.note("kill")
		h.doubtful = true
	} else {
		h.write()
		h.note("stop")
		h.each((*Log).stop)
	}
	h.kill()
	h.start()
	h.table = honestTable{next: h.table.next + 1000}
	h.each(func(l *Log) { l.Restarted(locktable.Token(h.table.next)) })
}

func (h *history) read(dir string) (Report, []string) {
	var names []string
	report, err := Read(Files(dir), Filter{}, func(e *Event) error {
		names = append(names, eventName(e))
		return nil
	})
	if err != nil {
		h.fail("%v", err)
	}
	slices.Sort(names)
	return report, names
}

func (h *history) verify() {
	report, names := h.read(h.dirs[0])
	unrotated, unrotatedNames := h.read(h.dirs[1])
	switch {
	case len(report.Faults)+len(unrotated.Faults) > 0:
		h.fail("faults %q, and without rotations %q", report.Faults, unrotated.Faults)
	case !slices.Equal(names, unrotatedNames):
		h.fail("events %q, but without rotations %q", names, unrotatedNames)
	case len(report.Unproven) == 0 && len(unrotated.Unproven) > 0:
		h.fail("a rotation hides %q", unrotated.Unproven)
	case len(report.Unproven) > 0 && !h.doubtful:
		h.fail("missing without a reason: %q", report.Unproven)
	}
	for name := range h.written {
		if !slices.Contains(names, name) {
			h.fail("no file has %s", name)
		}
	}
}

func (h *history) fail(format string, args ...any) {
	h.t.Fatalf("%s\nafter: %s", fmt.Sprintf(format, args...), strings.Join(h.steps, ", "))
}

func TestAnHonestLogAlwaysVerifies(t *testing.T) {
	const histories, steps = 20, 40
	replaying := []func(*history){(*history).restartAndReplay, (*history).restartAndReplay}
	seed := seeds.For(t)
	for name, upsets := range map[string][]func(*history){
		"replay":    replaying,
		"snapshots": append(slices.Clone(replaying), (*history).takeSnapshot),
		"catch-up":  append(slices.Clone(replaying), (*history).takeSnapshot, (*history).catchUp),
		"stops":     {func(h *history) { h.restartAlone(false) }},
		"kills":     {func(h *history) { h.restartAlone(h.random.IntN(2) == 0) }},
	} {
		for i := range uint64(histories) {
			t.Run(fmt.Sprint(name, "/", i), func(t *testing.T) {
				h := newHistory(t, rand.New(rand.NewPCG(seed, i)))
				if name == "stops" || name == "kills" {
					h.each(func(l *Log) { l.Restarted(1) })
				}
				for range steps {
					switch n := h.random.IntN(12); {
					case n < 5:
						h.apply()
					case n < 7:
						h.write()
					case n < 8:
						h.fill()
					case n < 9:
						h.age()
					case n < 10:
						h.move()
					default:
						upsets[h.random.IntN(len(upsets))](h)
					}
				}
				h.write()
			})
		}
	}
}

func TestRestartAfterARotationAmongEnds(t *testing.T) {
	h := newHistory(t, nil)
	h.records = []record{granted(1), granted(2), released(1, 3), released(2, 3)}
	h.applyUpTo(3)
	h.write()
	h.fill()
	h.applyUpTo(4)
	h.write()

	h.kill()
	h.start()
	h.restore()
	h.applyUpTo(4)
	h.write()
}

// The node misses the release of token 1, whose key goes to token 6. Then it misses more.
func TestARotationHidesNoGap(t *testing.T) {
	catchUpTo := func(count int) func(*history) {
		return func(h *history) {
			h.snapshot = count
			h.restore()
		}
	}
	steps := []func(*history){catchUpTo(7), (*history).apply, (*history).apply, catchUpTo(10), (*history).apply}
	for rotation := range 2 * len(steps) {
		h := newHistory(t, nil)
		h.records = []record{
			granted(1), granted(2), granted(3), granted(4), granted(5), released(2, 6), released(1, 6), released(3, 6),
			granted(6), granted(7), granted(8),
		}
		h.applyUpTo(6)
		for i, step := range steps {
			switch rotation {
			case i:
				h.write()
				h.fill()
			case i + len(steps):
				h.age()
			}
			step(h)
		}
		h.write()
	}
}
