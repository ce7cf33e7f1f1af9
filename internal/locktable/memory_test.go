package locktable

import (
	"bytes"
	"fmt"
	"testing"
	"time"
	"unsafe"
)

// These are size classes of the allocator: one more word would cost 16 bytes for every key.
func TestLockedKeyFitsItsSizeClasses(t *testing.T) {
	if size := unsafe.Sizeof(key{}); size > 64 {
		t.Errorf("a key takes %d bytes, want at most 64", size)
	}
	if size := unsafe.Sizeof(grant{}); size > 128 {
		t.Errorf("a grant takes %d bytes, want at most 128", size)
	}
}

func TestSnapshotKeepsTheLongestGrantsAcrossBlocks(t *testing.T) {
	const grants = 200
	s := newRoomyTable(t)
	sets := make([]KeySet, grants)
	for i := range sets {
		for k := range 1 + i%2*(maxSetKeys-1) {
			sets[i] = fmt.Appendf(append(sets[i], maxKeyBytes), "%0*d", maxKeyBytes, i*maxSetKeys+k)
		}
		s.Acquire(s.now, &Acquire{Session: 1, ID: 1, Keys: sets[i], Lease: time.Hour})
		s.drain()
	}
	var snapshot bytes.Buffer
	if err := s.Capture().Stream(&snapshot, func(f func()) bool { f(); return true }); err != nil {
		t.Fatal(err)
	}
	if snapshot.Len() < 3*blockBytes {
		t.Fatalf("the snapshot has only %d bytes", snapshot.Len())
	}
	restored := New(Limits{}, 1, nil)
	if err := restored.Restore(0, snapshot.Bytes()); err != nil {
		t.Fatal(err)
	}
	for i, keys := range sets {
		if restored.exactly(Token(i+1), keys) == nil {
			t.Errorf("token %d has lost its keys", i+1)
		}
	}
}
