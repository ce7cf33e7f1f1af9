package store

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"hash/crc64"
	"hash/fnv"
	"io"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	"github.com/hashicorp/raft-wal/types"

	"github.com/ticketing-go/ticketing/internal/testkit/seeds"
)

// wantOnlyIntactAccepted stores intact and each alteration of it at path, and has accepts judge them.
func wantOnlyIntactAccepted(t *testing.T, path string, intact []byte, accepts func() bool) {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	file, err := os.Create(path)
	must(t, err)
	defer file.Close()
	for _, content := range append(seeds.Altered(intact), intact) {
		_, err := file.WriteAt(content, 0)
		must(t, err, file.Truncate(int64(len(content))))
		if got := accepts(); got != bytes.Equal(content, intact) {
			t.Fatalf("%s with %x in place of %x: accepted %v", filepath.Base(path), content, intact, got)
		}
	}
}

func TestNeitherAStartNorARecoveryAcceptsAnAlteredAckedMark(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, ackedName)
	wantOnlyIntactAccepted(t, path, encodeAcked(7), func() bool {
		mark, err := openAckedMark(dir)
		return err == nil && mark.file.Close() == nil
	})
	wantOnlyIntactAccepted(t, path, encodeAcked(7), func() bool { return !errors.Is(checkAcked(dir, 7), errMarkSpoilt) })
}

func TestNoAlteredCommitMarkIsAccepted(t *testing.T) {
	d := &Dir{Path: t.TempDir()}
	must(t, d.SaveCommitMark(CommitMark{Index: 9, Term: 2}))
	path := filepath.Join(d.Path, commitMarkName)
	intact, err := os.ReadFile(path)
	must(t, err)
	wantOnlyIntactAccepted(t, path, intact, func() bool { return d.CommitMark() != CommitMark{} })
}

func TestNoReaderAcceptsAnAlteredStateOrChecksum(t *testing.T) {
	state := []byte("a state")
	intactSum := binary.BigEndian.AppendUint64(nil, crc64.Checksum(state, crc64.MakeTable(crc64.ECMA)))
	dir := t.TempDir()
	for name, c := range map[string]struct {
		file string
		open func(sum []byte) (io.ReadCloser, error)
	}{
		"a running node": {snapshotStateName, func(sum []byte) (io.ReadCloser, error) {
			meta := snapshotMeta{Size: int64(len(state)), CRC: sum}
			return (&knownSnapshot{path: dir, meta: meta}).openState()
		}},
		"a recovery": {snapshotStateName, func(sum []byte) (io.ReadCloser, error) {
			meta, err := json.Marshal(snapshotMeta{CRC: sum})
			must(t, err, os.WriteFile(filepath.Join(dir, snapshotMetaName), meta, 0o600))
			return snapshotDir{path: dir}.open()
		}},
		"a recovered node": {recoveredName, func(sum []byte) (io.ReadCloser, error) {
			return (&Dir{Path: dir, ID: Identity{Recovered: &Recovered{CRC: sum}}}).OpenRecovered()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			accepts := func(sum []byte) bool {
				reader, err := c.open(sum)
				if err != nil {
					return false
				}
				defer reader.Close()
				_, err = io.ReadAll(reader)
				return err == nil
			}
			wantOnlyIntactAccepted(t, filepath.Join(dir, c.file), state, func() bool { return accepts(intactSum) })
			for _, sum := range seeds.Altered(intactSum) {
				if accepts(sum) {
					t.Fatalf("the checksum %x passes for %x", sum, intactSum)
				}
			}
		})
	}
}

// alteredEntries returns an entry with its seal, and copies in which a field or the seal is altered.
func alteredEntries(index uint64) (intact raft.Log, altered []raft.Log) {
	intact = raft.Log{Index: index, Term: 3, Type: raft.LogCommand, Data: []byte("entry"), AppendedAt: time.Unix(1, 0)}
	intact.Extensions = seal(&intact)
	add := func(change func(*raft.Log)) {
		entry := intact
		change(&entry)
		altered = append(altered, entry)
	}
	for bit := range 64 {
		add(func(l *raft.Log) { l.Term ^= 1 << bit })
	}
	for bit := range 8 {
		add(func(l *raft.Log) { l.Type ^= 1 << bit })
	}
	for _, data := range seeds.Altered(intact.Data) {
		add(func(l *raft.Log) { l.Data = data })
	}
	for _, sum := range seeds.Altered(intact.Extensions) {
		add(func(l *raft.Log) { l.Extensions = sum })
	}
	return intact, altered
}

func TestARecoveryAcceptsNoAlteredEntry(t *testing.T) {
	accepts := func(entry raft.Log, at uint64) bool {
		var encoded bytes.Buffer
		must(t, new(wal.BinaryCodec).Encode(&entry, &encoded))
		replay := logReplay{history: &Salvaged{Index: at - 1}, apply: func([]byte) error { return nil }}
		return replay.add(types.LogEntry{Index: at, Data: encoded.Bytes()}) == nil
	}
	intact, altered := alteredEntries(1)
	if !accepts(intact, 1) || accepts(intact, 2) {
		t.Error("want the intact entry to be accepted at its own index alone")
	}
	for _, entry := range altered {
		if accepts(entry, 1) {
			t.Fatalf("%+v passes for %+v", entry, intact)
		}
	}
	for bit := 1; bit < 64; bit++ {
		moved := intact
		moved.Index ^= 1 << bit
		if accepts(moved, moved.Index) {
			t.Fatalf("the seal does not cover bit %d of the index", bit)
		}
	}
}

func TestANodeReadsNoAlteredEntry(t *testing.T) {
	log, err := wal.Open(t.TempDir(), wal.WithSegmentSize(64<<10))
	must(t, err)
	defer log.Close()
	intact, altered := alteredEntries(1)
	entries := []*raft.Log{&intact}
	for i := range altered {
		_, own := alteredEntries(uint64(i + 2))
		entries = append(entries, &own[i])
	}
	must(t, log.StoreLogs(entries))

	d := &diskWatch{wal: log}
	for _, entry := range entries {
		err := d.read(entry.Index, new(raft.Log))
		if errors.Is(err, errSpoilt) == (entry == &intact) {
			t.Fatalf("%+v: %v", entry, err)
		}
	}
}

func TestNoAlteredHeaderOfTheListOfSegmentsIsValid(t *testing.T) {
	meta, err := binary.Append(nil, binary.NativeEndian, boltMeta{Magic: boltMagic, Version: boltVersion, PageBytes: 4096})
	must(t, err)
	summed := meta[:len(meta)-8]
	sum := fnv.New64a()
	sum.Write(summed)
	intact := binary.NativeEndian.AppendUint64(summed, sum.Sum64())
	for _, content := range append(seeds.Flipped(intact), intact) {
		_, valid := boltMetaAt(append(make([]byte, binary.Size(boltHeader{})), content...), 0)
		if valid != bytes.Equal(content, intact) {
			t.Fatalf("%x in place of %x: valid %v", content, intact, valid)
		}
	}
}
