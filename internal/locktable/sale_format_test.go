package locktable_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"testing/iotest"
	"time"

	"github.com/ticketing-go/ticketing/internal/locktable"
)

// goldenSale is a table whose log has every entry kind and field of reservations and semaphores.
type goldenSale struct {
	*saleTable
	log [][]byte
}

func newGoldenSale() *goldenSale {
	g := &goldenSale{saleTable: newSaleTable(roomy)}
	g.recorded = func(r *locktable.Record) { g.log = append(g.log, locktable.AppendRecord(nil, r)) }
	g.play("op sets door capacity=2 rate=50 open-at=1s shuffle=on", "a puts sem=door queue lot=900 as=web idle=1m claim=5s",
		"b puts sem=door queue lot=300", "c puts sem=door queue lot=600", "d puts s1 s2 lease=15m", "e puts s2 queue",
		"f puts s1 queue", "f deletes")
	g.run(1100 * time.Millisecond)
	g.play("b waits", "op closes door reason=sold-out")
	g.play("d changes s2 s3", "e is-removed", "op resumes door")
	g.EndOpeningWait("door")
	must(g.setMessage("hello") == nil, "the message was rejected")
	g.play("user:"+strings.Repeat("x", 123)+" puts sem=door queue claim=1s",
		"g puts sem=door queue claim=1s", "h puts sem=door queue claim=1s", "i puts sem=door queue", "i deletes")
	g.run(3 * time.Minute)
	g.play("op pauses door", "g waits", "g waits", "h is-promoted", "j puts s4", "k puts s4 queue")
	_, _ = g.request(parseReservation(strings.Fields("k waits park")))
	g.play("j deletes", "op sets other capacity=1", "l puts sem=other", "m puts sem=other queue")
	purge := parseSemaphore(strings.Fields("op purges other holders=on"))
	purge.Done = func(locktable.SemaphoreView, error) {}
	g.SubmitSemaphore(g.now, purge)
	r := g.Propose(g.now) // the log ends with a purge that has yet to be carried out
	g.recorded(r)
	g.Commit(g.now, r)
	return g
}

func TestGoldenSale(t *testing.T) {
	g, replica := newGoldenSale(), newSaleTable(roomy)
	replica.Lose(0)
	checkGolden(t, goldenFile(locktable.LatestFormat(), "sale_log"), bytes.Join(g.log, nil))
	for _, b := range g.log {
		commit(t, replica.Table, b)
	}
	snapshot := replica.Snapshot(nil)
	checkGolden(t, goldenFile(locktable.LatestFormat(), "sale_snapshot"), snapshot)
	g.failover()
	if g.Restore(0, snapshot) != nil || !bytes.Equal(g.Snapshot(nil), snapshot) {
		t.Error("the snapshot does not restore to itself")
	}
	g.log[0][0] = locktable.FormatResumable
	if err := locktable.DecodeRecord(g.log[0], &locktable.Record{}); !errors.Is(err, locktable.ErrRecord) {
		t.Errorf("a semaphore entry in format 2: got %v", err)
	}
}

// Each log continues that of a new saleTable, and leads to its snapshot. Release 1.2.0 wrote 4/log.hex: its leader set a waiter away
// only at the head of the queue. 5/log.hex ends with a closure that keeps the message, as releases up to 1.19.0 wrote it.
func TestStoredSalesApply(t *testing.T) {
	for _, name := range []string{"3/%s", "4/%s", "4/%s_with_sweep", "5/%s", "5/sale_%s"} {
		file := "testdata/records/" + name + ".hex"
		t.Run(fmt.Sprintf(name, "log"), func(t *testing.T) {
			checkStoredSale(t, hexFile(t, fmt.Sprintf(file, "log")), hexFile(t, fmt.Sprintf(file, "snapshot")))
		})
	}
}

func checkStoredSale(t *testing.T, log, snapshot []byte) {
	replica := newReplica()
	replica.Commit(0, &locktable.Record{Version: locktable.FormatResumable, By: locktable.Proposer{Stint: 1}})
	for start, end := 0, 1; start < len(log); end++ {
		err := locktable.DecodeRecord(log[start:end], &locktable.Record{})
		if end < len(log) && errors.Is(err, locktable.ErrRecord) { // no part of a record decodes
			continue
		}
		replica.apply(t, log[start:end])
		start = end
	}
	if got := replica.Snapshot(nil); !bytes.Equal(got, snapshot) {
		t.Errorf("the log leads to\n%x\nwant\n%x", got, snapshot)
	}
	if replica.Restore(0, snapshot) != nil || !bytes.Equal(replica.Snapshot(nil), snapshot) {
		t.Error("the snapshot does not restore to itself")
	}
	for n := range snapshot {
		if _, err := locktable.ReadSnapshot(bytes.NewReader(snapshot[:n])); !errors.Is(err, locktable.ErrRecord) {
			t.Fatalf("%d bytes of the snapshot: got %v", n, err)
		}
	}
}

// FuzzSaleRecord replaces one record of a valid log, which is either stored or of the latest format. Whatever decodes must leave a
// consistent state that restores.
func FuzzSaleRecord(f *testing.F) {
	storedLog := readStoredLog(f, "3_4_every_entry").records
	latestLog := append([][]byte{storedLog[0]}, newGoldenSale().log...)
	logs := map[bool][][]byte{true: storedLog, false: latestLog}
	for stored, log := range logs {
		for i, b := range log {
			f.Add(stored, uint8(i), b)
		}
	}
	f.Fuzz(func(t *testing.T, stored bool, at uint8, in []byte) {
		var r locktable.Record
		if locktable.DecodeRecord(in, &r) != nil || r.Advance > time.Hour || r.Start.Grace > time.Hour {
			return
		}
		s, log := newReplica(), logs[stored]
		for i, b := range log {
			if i == int(at)%len(log) {
				b = in
			}
			s.apply(t, b)
		}
		if err := errors.Join(s.Check(), s.Restore(0, s.Snapshot(nil)), s.Check()); err != nil {
			t.Fatal(err)
		}
	})
}

func TestFormat3SaleGoesOnInTheLatestFormat(t *testing.T) {
	s := newSaleTable(roomy)
	if err := s.Restore(0, hexFile(t, goldenFile(locktable.FormatReservations, "snapshot"))); err != nil {
		t.Fatal(err)
	}
	if format := s.Snapshot(nil)[0]; format != locktable.FormatReservations {
		t.Errorf("a snapshot has format %d before its log does", format)
	}
	before := s.Reservations()
	s.epoch++
	s.lead()
	s.play("op resumes door", "d renews")
	s.failover()
	if format := s.Snapshot(nil)[0]; format != locktable.LatestFormat() || !reflect.DeepEqual(s.Reservations(), before) {
		t.Errorf("format %d has\n%+v, want\n%+v", format, s.Reservations(), before)
	}
}

func TestOnlyALogWithASaleCostsItsLeaderWork(t *testing.T) {
	for _, first := range []string{"op sets door capacity=1", "alice puts seat"} {
		s := newSaleTable(roomy)
		s.Acquire(0, lease(session(0, 0, 1), keySet("lock"), time.Hour))
		s.flush()
		s.failover()
		if s.RunsSales() {
			t.Error("a leader that has only locks runs sales")
		}
		s.play(first)
		s.failover()
		if !s.RunsSales() {
			t.Errorf("after %q, a new leader runs no sales", first)
		}
	}
}

func TestStreamedSnapshotIgnoresLaterChanges(t *testing.T) {
	const buyers = 10_000
	s, random := newSaleTable(roomy), rand.New(rand.NewPCG(1, 3))
	s.play("op sets door capacity=3000 open-at=1s shuffle=on")
	s.crowd(0, buyers)
	s.advance(time.Second)
	want, steps := s.Snapshot(nil), 0
	var got bytes.Buffer
	err := s.Capture().Stream(&got, func(step func()) bool {
		for range 200 {
			s.play(buyerID(random.IntN(buyers))+" deletes", buyerID(random.IntN(buyers))+" puts sem=door queue")
		}
		for range 20 {
			_, _ = s.request(parseReservation([]string{buyerID(random.IntN(buyers)), "is-promoted"})) // it may be gone
		}
		s.advance(20 * time.Second) // offers are missed, and waiters are set away
		s.play(fmt.Sprintf("op sets other%d capacity=1", steps))
		steps++
		if steps == 10 {
			must(s.Restore(s.now, s.Snapshot(nil)) == nil, "a snapshot cannot be restored")
			s.lead()
		}
		return unlocked(step)
	})
	if err != nil || steps <= 10 || !bytes.Equal(got.Bytes(), want) {
		t.Fatalf("streamed %d bytes in %d steps (%v), want the %d bytes of the captured state", got.Len(), steps, err, len(want))
	}
	if _, err := locktable.ReadSnapshot(iotest.DataErrReader(iotest.HalfReader(&got))); err != nil {
		t.Errorf("short reads: %v", err)
	}
}

func TestSnapshotStreamsReportFailures(t *testing.T) {
	g := newGoldenSale()
	r, w := io.Pipe()
	if err := errors.Join(r.Close(), g.Capture().Stream(w, unlocked)); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("a failing writer: got %v", err)
	}
	if g.Capture().Stream(io.Discard, func(func()) bool { return false }) == nil {
		t.Error("a stopped table: got no error")
	}
	if _, err := locktable.ReadSnapshot(io.MultiReader(bytes.NewReader(g.Snapshot(nil)), r)); !errors.Is(err, io.ErrClosedPipe) {
		t.Errorf("a reader that fails after the last byte: got %v", err)
	}
}
