package locktable

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"
	"weak"

	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

// saleToDiscard returns a leading table with locks, carts and a queue, and its snapshot.
func saleToDiscard(t *testing.T) (*stepTable, []byte) {
	s := newRoomyTable(t)
	for id := range 10 {
		s.lock(fmt.Sprint("lock-", id), time.Hour)
		s.cart(id, fmt.Sprint("seat-", id))
	}
	s.set("door", 0, 0)
	s.request(PutReservation, 10, Terms{Semaphore: "door"})
	return s, s.Snapshot(nil)
}

func panics(f func()) (did bool) {
	defer func() { did = recover() != nil }()
	f()
	return false
}

func TestDiscardedTableIsUnusableUntilASnapshotIsInstalled(t *testing.T) {
	stale := newRoomyTable(t).Snapshot(nil)
	s, snapshot := saleToDiscard(t)
	next := s.NextToken()
	s.Discard(s.now)
	broken := [][]byte{stale, append(bytes.Clone(snapshot), 0)}
	for size := range snapshot {
		broken = append(broken, snapshot[:size])
	}
	for i, b := range broken {
		if !slow.Enabled() && i > 1 && i%20 != 0 {
			continue
		}
		if err := s.Restore(s.now, b); !errors.Is(err, ErrRecord) {
			t.Fatalf("broken snapshot %d: got %v, want ErrRecord", i, err)
		}
		if !panics(s.lead) || s.Leading() {
			t.Fatalf("after broken snapshot %d, the table can lead", i)
		}
		if !panics(func() { s.Capture() }) {
			t.Fatalf("after broken snapshot %d, the table can be captured", i)
		}
	}
	if s.NextToken() != next {
		t.Errorf("the next token is %d, want %d", s.NextToken(), next)
	}

	if err := s.Restore(s.now, snapshot); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(s.Snapshot(nil), snapshot) {
		t.Error("the restored state differs")
	}
	s.lead()
	s.finishWork()
}

func TestDiscardLeavesARunningCaptureWhole(t *testing.T) {
	s, want := saleToDiscard(t)
	capture := s.Capture()
	s.Discard(s.now)
	var got bytes.Buffer
	if err := capture.Stream(&got, func(f func()) bool { f(); return true }); err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got.Bytes(), want) {
		t.Errorf("the capture has %d bytes, want the %d from before", got.Len(), len(want))
	}
}

func TestDiscardFreesTheKeys(t *testing.T) {
	s := newRoomyTable(t)
	s.lock("kept", time.Hour)
	pair := KeySet("\x01a\x01b")
	s.Acquire(s.now, &Acquire{Session: 1, ID: 1, Keys: pair, Lease: time.Hour})
	s.drain()
	s.lock("b", time.Hour)
	s.Release(s.now, &Release{Session: 1, ID: 2, Token: 2, Keys: pair})
	s.drain()
	s.Lose(s.now)
	kept := weak.Make(s.active([]byte("kept")))

	s.Discard(s.now)
	runtime.GC()
	if kept.Value() != nil {
		t.Error("the old keys are still reachable")
	}
	runtime.KeepAlive(s)
}
