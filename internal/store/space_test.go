package store

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

func setSegmentSize(t *testing.T, bytes int) {
	before := wal.DefaultSegmentSize
	wal.DefaultSegmentSize = bytes
	t.Cleanup(func() { wal.DefaultSegmentSize = before })
}

func TestOverwritingTheEndOfTheLogWastesNoSegment(t *testing.T) {
	const segmentBytes, failovers, batch = 1 << 20, 5, 200
	setSegmentSize(t, segmentBytes)
	dir := t.TempDir()
	memberDir(t, dir, 1)
	d, st, err := startFrom(dir, quietDisk(t))
	must(t, err)
	last := uint64(1)
	for term := range uint64(failovers) {
		var entries []*raft.Log // empty, so that the index is as large as it can be
		for i := range uint64(batch + 1) {
			entries = append(entries, &raft.Log{Index: last + 1 + i, Term: term + 1})
		}
		last += batch
		must(t, st.Log.StoreLogs(entries), st.Log.DeleteRange(last+1, last+1))
	}
	segments := withSuffix(filepath.Join(dir, walName), ".wal")
	wantOneSegment := func(when string) {
		var total int64
		for _, path := range segments {
			info, err := os.Stat(path)
			must(t, err)
			total += info.Size()
		}
		if total >= 2*segmentBytes {
			t.Errorf("%s, the log takes %d bytes in segments of %d", when, total, segmentBytes)
		}
	}
	wantOneSegment("after the failovers")
	must(t, st.Close(), d.Close())

	for _, path := range segments { // as earlier releases left them
		must(t, os.Truncate(path, segmentBytes))
	}
	d, st, err = startFrom(dir, quietDisk(t)) // verifies every entry
	must(t, err)
	wantOneSegment("after an upgrade")
	if got, err := st.Log.LastIndex(); err != nil || got != last {
		t.Errorf("the log ends at %d, %v; want %d", got, err, last)
	}
	must(t, st.Close(), d.Close())
}

// inOwnProcess reports whether this process runs only the test t. If not, it runs t in one that does.
func inOwnProcess(t *testing.T) bool {
	const variable = "TICKETING_TEST_CHILD"
	if os.Getenv(variable) == t.Name() {
		return true
	}
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$", "-test.v")
	cmd.Env = append(os.Environ(), variable+"="+t.Name())
	out, err := cmd.CombinedOutput()
	if err != nil || !bytes.Contains(out, []byte("--- PASS: "+t.Name())) {
		t.Errorf("the test's process: %v\n%s", err, out)
	}
	return false
}

func TestSnapshotThatDoesNotFitIsRemovedBeforeTheNodeFails(t *testing.T) {
	if !inOwnProcess(t) { // the limit would also apply to the log that go test keeps for its cache
		return
	}
	dir := t.TempDir()
	memberDir(t, dir, 1)
	failed := false
	o := quietDisk(t)
	o.Fail = func(error) {
		failed = true
		if left := withSuffix(filepath.Join(dir, snapshotsName), ""); len(left) > 0 {
			t.Errorf("the node fails and leaves %v", left)
		}
	}
	d, st, err := startFrom(dir, o)
	must(t, err)
	_, transport := raft.NewInmemTransport("")
	sink, err := st.Snapshots.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, transport)
	must(t, err)

	var limit syscall.Rlimit
	must(t, syscall.Getrlimit(syscall.RLIMIT_FSIZE, &limit))
	must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &syscall.Rlimit{Cur: 1 << 20, Max: limit.Max}))
	_, err = sink.Write(bytes.Repeat([]byte{1}, 2<<20))
	must(t, syscall.Setrlimit(syscall.RLIMIT_FSIZE, &limit))
	if err == nil || !failed {
		t.Errorf("the write returned %v; the node failed: %v", err, failed)
	}
	must(t, st.Close(), d.Close())
}
