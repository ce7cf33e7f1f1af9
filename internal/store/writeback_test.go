package store

import (
	"bytes"
	"io"
	"os"
	"slices"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/ticketing-go/ticketing/internal/diskpace"
)

func TestASnapshotIsWrittenBackEvery4MiB(t *testing.T) {
	m := newRunningMember(t)
	var sizes []int64
	original := diskpace.StartWriteback
	diskpace.StartWriteback = func(path string) {
		info, err := os.Stat(path)
		must(t, err)
		sizes = append(sizes, info.Size()>>20)
	}
	t.Cleanup(func() { diskpace.StartWriteback = original })
	_, addresses := raft.NewInmemTransport("")
	sink, err := m.Snapshots.Create(raft.SnapshotVersionMax, 1, 1, raft.Configuration{}, 1, addresses)
	must(t, err)
	_, err = io.Copy(sink, io.LimitReader(bytes.NewReader(make([]byte, 13<<20)), 13<<20)) // in pieces, as Raft receives it
	must(t, err, sink.Cancel())
	if want := []int64{4, 8, 12}; !slices.Equal(sizes, want) {
		t.Errorf("writebacks began at %v MiB, want %v", sizes, want)
	}
}
