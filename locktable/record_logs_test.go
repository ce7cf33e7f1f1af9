package locktable_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/locktable"
)

// TestRecordLogs writes testdata/logs, with -rewrite. Without it, it checks that this table writes the same files.
func TestRecordLogs(t *testing.T) {
	locks, _ := logOf(3)
	for name, records := range map[string][][]byte{
		"1_locks":            recordPhases(1, true, 1, 1),
		"1_2_locks":          recordPhases(2, true, 1, 2, 1),
		"2_locks":            locks,
		"2_every_entry":      recordGolden(2),
		"1_every_entry":      recordGolden(1),
		"3_sale":             recordPhases(3, false, 3, 3, 3),
		"4_sale":             recordPhases(4, false, 4, 4, 4),
		"3_every_entry":      recordGoldenSale(3),
		"3_4_every_entry":    recordGoldenSale(4),
		"3_rejections":       recordWorld(5, false),
		"3_4_rejections":     recordWorld(6, true),
		"1_2_3_4_5_upgrades": recordPhases(7, false, 1, 2, 3, 4, 5, 1),
		"3_5_message":        recordPhases(8, false, 3, 5),
	} {
		var text []byte
		r, formats := newReplica(), map[byte]int{}
		for _, record := range records {
			r.apply(t, record)
			formats[record[0]]++
			text = fmt.Appendf(text, "%x %s\n", record, r.checksums())
		}
		text = fmt.Appendf(text, "%x\n", r.Snapshot(nil))
		t.Logf("%s: records by format %v, %d keys held, %d reservations", name, formats, r.Counts().Held, len(r.Reservations()))
		file := filepath.Join("testdata", "logs", name+".txt")
		if *rewrite {
			must(os.WriteFile(file, text, 0o644) == nil, "cannot write %s", file)
		}
		if stored, err := os.ReadFile(file); err != nil || string(stored) != string(text) {
			t.Errorf("%s differs: %v", file, err)
		}
	}
}

func recordGolden(format uint8) (records [][]byte) {
	for _, name := range []string{"start", "empty", "grant", "hand_over", "ends", "reaffirm", "names", "operator", "extension"} {
		if r := golden(format)[name]; r != nil {
			records = append(records, locktable.AppendRecord(nil, r))
		}
	}
	return records
}

func recordGoldenSale(format uint8) [][]byte {
	start := locktable.New(roomy, 1, sinkFunc(quiet)).Begin(0, locktable.Proposer{Stint: 1}, locktable.StartTerms{})
	return append([][]byte{locktable.AppendRecord(nil, start)}, newGoldenSale(format).log...)
}

// recordPhases elects one leader for each format that the members read. Each writes its start entry in format 1, as a leader
// does that has neither heard from the members nor applied its log.
func recordPhases(seed uint64, onlyLocks bool, formats ...uint8) (records [][]byte) {
	random := rand.New(rand.NewPCG(seed, 6))
	s := &saleTable{Table: locktable.New(roomy, 1, sinkFunc(quiet))}
	s.recorded = func(r *locktable.Record) { records = append(records, locktable.AppendRecord(nil, r)) }
	for i, format := range formats {
		s.Lose(s.now)
		s.SetVersion(1)
		start := s.Begin(s.now, locktable.Proposer{Stint: uint64(i + 1)}, locktable.StartTerms{})
		start.Version = 1
		s.recorded(start)
		s.Commit(s.now, start)
		s.SetVersion(format)
		if format == locktable.FormatMessages {
			must(s.setMessage("hello") == nil, "the message was rejected")
		}
		if !onlyLocks {
			_ = s.control("op sets door capacity=2")
		}
		for end := len(records) + 60; len(records) < end; {
			if onlyLocks {
				s.advance(100 * time.Millisecond)
				chaos(s.Table, s.now, random)
				s.flush()
			} else {
				s.playAtRandom(random)
			}
		}
	}
	return records
}

// recordWorld plays a trace of TestSaleGuaranteesUnderRaft, whose records also fail their preconditions or come from deposed leaders.
func recordWorld(seed uint64, upgrades bool) (records [][]byte) {
	const length = 240
	w := &saleWorld{saleOracle: newSaleOracle(map[string]int{}), random: rand.New(rand.NewPCG(seed, 1))}
	for id := range 3 {
		n := &saleNode{raft: raft{id: id}, by: locktable.Proposer{Incarnation: [16]byte{byte(id)}}}
		n.Table = locktable.New(saleLimits, 1, sinkFunc(func(r *locktable.Reply) { w.lockReplied(n.Table, r) }))
		n.SetWallClock(0, time.Duration(id)*time.Second)
		n.SetVersion(locktable.FormatReservations)
		n.restart()
		w.nodes = append(w.nodes, n)
	}
	for len(records) < length {
		n := w.nodes[w.random.IntN(3)]
		for i := 0; i < 3 && !n.Leading() && !n.leader; i++ {
			n = w.nodes[w.random.IntN(3)]
		}
		if upgrades && len(records) >= length/2 {
			n.SetVersion(locktable.FormatBuyers)
		}
		w.now += time.Duration(w.random.IntN(2000)) * time.Microsecond
		w.step(n, w.nodes[(n.id+1+w.random.IntN(2))%3])
		var committed [][]byte
		for _, entry := range n.log[:n.commit] {
			if entry.p != nil {
				committed = append(committed, entry.p.bytes)
			}
		}
		if len(committed) > len(records) {
			records = committed
		}
	}
	return records
}
