package locktable_test

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// testdata/logs has logs as releases up to 1.19.0 write them. A name gives the formats in its log. The files must never change.
// Each line has a record in hex, and the replica.checksums after it. The last line is the snapshot at the end of the log.

// storedLog is one of those files.
type storedLog struct {
	name      string
	records   [][]byte
	checksums []string
	snapshot  []byte
}

func readStoredLog(tb testing.TB, name string) storedLog {
	text, err := os.ReadFile(filepath.Join("testdata", "logs", name+".txt"))
	if err != nil {
		tb.Fatal(err)
	}
	log := storedLog{name: name}
	for line := range strings.Lines(string(text)) {
		digits, checksums, isRecord := strings.Cut(strings.TrimSpace(line), " ")
		b, err := hex.DecodeString(digits)
		if err != nil {
			tb.Fatalf("%s: %v", name, err)
		}
		if !isRecord {
			log.snapshot = b
			break
		}
		log.records = append(log.records, b)
		log.checksums = append(log.checksums, checksums)
	}
	return log
}

func storedLogs(tb testing.TB) (logs []storedLog) {
	files, err := filepath.Glob("testdata/logs/*.txt")
	if err != nil || len(files) == 0 {
		tb.Fatalf("found no logs: %v", err)
	}
	for _, file := range files {
		logs = append(logs, readStoredLog(tb, strings.TrimSuffix(filepath.Base(file), ".txt")))
	}
	return logs
}

// replica is a follower that keeps the audit events of its latest record.
type replica struct {
	*locktable.Table
	events []byte
}

func newReplica() *replica {
	r := &replica{Table: locktable.New(roomy, 1, sinkFunc(quiet))}
	r.SetWitness(r)
	return r
}

func (r *replica) Granted(e *locktable.GrantEvent) {
	r.events = fmt.Appendln(r.events, "granted", e.Token, e.Keys, e.Client, e.Waited, e.Micros, e.Serial, e.ID, e.Replaces)
}

func (r *replica) Ended(e *locktable.EndEvent) {
	r.events = fmt.Appendln(r.events, "ended", e.Token, e.Keys, e.Client, uint8(e.Why), e.Note, e.Held, e.Serial, e.ID, uint8(e.Ended))
}

func (r *replica) WaiterChanged(e *locktable.WaiterEvent) {
	r.events = fmt.Appendln(r.events, "waiter", e.Seq, uint8(e.Op), e.ID, e.Serial, uint8(e.Ended), e.Note, e.Waited)
}

func (*replica) Restored(locktable.Token) {}

func (r *replica) apply(t *testing.T, record []byte) {
	r.events = nil
	commit(t, r.Table, record)
}

// checksums returns those of the state and of the events.
func (r *replica) checksums() string {
	return fmt.Sprintf("%08x %08x", crc32.ChecksumIEEE(r.Snapshot(nil)), crc32.ChecksumIEEE(r.events))
}

// restarted returns a replica that has only the snapshot of r.
func (r *replica) restarted(t *testing.T) *replica {
	next := newReplica()
	if err := next.Restore(0, r.Snapshot(nil)); err != nil {
		t.Fatal(err)
	}
	return next
}

func TestStoredLogsApply(t *testing.T) {
	for _, log := range storedLogs(t) {
		t.Run(log.name, func(t *testing.T) {
			steady, restarting := newReplica(), newReplica()
			for i, record := range log.records {
				restarting = restarting.restarted(t)
				for name, r := range map[string]*replica{"without a restart": steady, "after a restart": restarting} {
					r.apply(t, record)
					if got := r.checksums(); got != log.checksums[i] {
						t.Fatalf("line %d, %s: checksums %s, want %s; its events:\n%s", i+1, name, got, log.checksums[i], r.events)
					}
					if err := r.Check(); err != nil {
						t.Fatalf("line %d, %s: %v", i+1, name, err)
					}
				}
			}
			if got := steady.Snapshot(nil); !bytes.Equal(got, log.snapshot) {
				t.Errorf("the log leads to\n%x\nwant\n%x", got, log.snapshot)
			}
		})
	}
}

// eachCutOfStoredLogs runs f with the first records of each stored log, for several numbers of them.
func eachCutOfStoredLogs(t *testing.T, f func(t *testing.T, records [][]byte)) {
	const cutsPerLog = 8
	for _, log := range storedLogs(t) {
		for i := 1; i <= cutsPerLog; i++ {
			length := len(log.records) * i / cutsPerLog
			t.Run(fmt.Sprint(log.name, "/", length), func(t *testing.T) { f(t, log.records[:length]) })
		}
	}
}

func replicaOf(t *testing.T, records [][]byte) *replica {
	r := newReplica()
	for _, record := range records {
		r.apply(t, record)
	}
	return r
}

// An upgrade can come after any record of a stored log.
func TestNewLeaderContinuesStoredLogs(t *testing.T) {
	eachCutOfStoredLogs(t, func(t *testing.T, records [][]byte) { continueLog(t, replicaOf(t, records)) })
}

// A backup has a snapshot and the records after it.
func TestStoredLogsAreRecovered(t *testing.T) {
	eachCutOfStoredLogs(t, func(t *testing.T, records [][]byte) {
		rec, inSnapshot := locktable.NewRecovery(), len(records)/2
		snapshot := replicaOf(t, records[:inSnapshot]).Snapshot(nil)
		if err := rec.Restore(bytes.NewReader(snapshot)); err != nil {
			t.Fatal(err)
		}
		for _, record := range records[inSnapshot:] {
			if err := rec.Replay(record); err != nil {
				t.Fatal(err)
			}
		}
		recovered := &replica{Table: finishAndCompare(rec, replicaOf(t, records).Table)}
		continueLog(t, recovered.restarted(t))
	})
}

// continueLog elects a leader that has only the snapshot of steady. It must keep that state, resume its sales without a request, and
// agree with steady, and with a follower that restarts after each new record.
func continueLog(t *testing.T, steady *replica) {
	restarting := steady.restarted(t)
	leader := &saleTable{Table: steady.restarted(t).Table}
	leader.recorded = func(r *locktable.Record) {
		record := locktable.AppendRecord(nil, r)
		if record[0] != locktable.FormatMessages {
			t.Fatalf("the leader proposes format %d", record[0])
		}
		steady.apply(t, record)
		restarting.apply(t, record)
		if got, want := restarting.checksums(), steady.checksums(); got != want {
			t.Fatalf("after %x, a restarted follower has checksums %s, want %s", record, got, want)
		}
		restarting = restarting.restarted(t)
	}

	reservations, held, next := steady.Reservations(), steady.Counts().Held, steady.NextToken()
	start := leader.Begin(0, locktable.Proposer{Incarnation: [16]byte{0xee}, Stint: 1}, locktable.StartTerms{})
	leader.recorded(start)
	leader.Commit(0, start)
	if !reflect.DeepEqual(leader.Reservations(), reservations) || leader.Counts().Held != held || leader.NextToken() != next {
		t.Fatalf("the election has changed the state: %+v, %+v", leader.Counts(), leader.Reservations())
	}
	hasSales := len(reservations) > 0 || len(steady.Semaphores(0)) > 0
	if hasSales && !leader.RunsSales() {
		t.Fatal("the leader has not resumed the sales")
	}

	random := rand.New(rand.NewPCG(uint64(next), 5))
	for range 40 {
		leader.playAtRandom(random)
	}
	if err := leader.Check(); err != nil {
		t.Fatal(err)
	}
	if got, want := steady.Snapshot(nil), leader.Snapshot(nil); !bytes.Equal(got, want) {
		t.Errorf("a follower has\n%x\nand the leader\n%x", got, want)
	}
}

// playAtRandom moves the clock, or makes a request for a lock, a reservation or a semaphore. The request may fail.
func (s *saleTable) playAtRandom(random *rand.Rand) {
	line := randomSaleLine(random, s.now)
	switch dice := random.IntN(8); {
	case dice == 0:
		s.advance(time.Duration(1+random.IntN(3)) * time.Second)
	case dice == 1:
		chaos(s.Table, s.now, random)
		s.flush()
	case strings.HasPrefix(line, "op "):
		_ = s.control(line)
	default:
		_, _ = s.request(parseReservation(strings.Fields(line)))
	}
}
