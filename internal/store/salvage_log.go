package store

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
	diskfiles "github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// A salvage reads the segment files without raft-wal's list of them. Opening that list writes to it, and a copy of a running node
// may have it torn, or out of step with the files. The names suffice: a segment overwrites all older ones from its first index on.

// segmentRange is the part of a segment file that belongs to the log.
type segmentRange struct {
	id         uint64
	first, end uint64 // end is the first index that a later segment has overwritten
}

// listSegments returns the segments that are not entirely overwritten, in the order of the log.
func listSegments(dir string) (live []segmentRange) {
	var all []segmentRange
	for _, path := range withSuffix(dir, ".wal") {
		var s segmentRange
		name := filepath.Base(path)
		_, err := fmt.Sscanf(name, "%d-%x", &s.first, &s.id)
		if err == nil && name == segment.FileName(types.SegmentInfo{BaseIndex: s.first, ID: s.id}) {
			all = append(all, s)
		}
	}
	slices.SortFunc(all, func(a, b segmentRange) int { return cmp.Compare(b.id, a.id) })
	end := uint64(math.MaxUint64)
	for _, s := range all {
		if s.first < end {
			s.end, end = end, s.first
			live = append(live, s)
		}
	}
	slices.Reverse(live)
	return live
}

var (
	errSuperseded = errors.New("the snapshot has superseded the log")
	errNoSegments = errors.New("its log is missing")
)

// logReplay extends a history entry by entry.
type logReplay struct {
	history  *Salvaged
	apply    func([]byte) error
	applyErr error
}

// readLog applies the entries of the data directory that continue s, up to the first fault.
func (s *Salvaged) readLog(dir string, apply func([]byte) error) error {
	replay := logReplay{history: s, apply: apply}
	fault := replay.run(filepath.Join(dir, walName))
	if replay.applyErr != nil {
		return replay.applyErr
	}
	shortfall := checkAcked(dir, s.Index)
	s.Complete = shortfall == nil
	if fault == nil || errors.Is(fault, errSuperseded) {
		fault = shortfall
	}
	if fault != nil {
		s.Damage = append(s.Damage, fault)
	}
	return nil
}

func (r *logReplay) run(dir string) error {
	segments := listSegments(dir)
	if len(segments) == 0 {
		return errNoSegments
	}
	files := segment.NewFiler(dir, diskfiles.New())
	for _, s := range segments {
		last := r.history.Index
		if s.end <= last {
			continue
		}
		if s.first > last+1 {
			return fmt.Errorf("its log is missing the entries %d to %d", last+1, s.first-1)
		}
		// This includes the last entry of the history, to compare its term.
		if err := files.DumpSegment(s.first, s.id, max(last, 1)-1, 0, r.visitUntil(s.end)); err != nil {
			return err
		}
	}
	return nil
}

// visitUntil returns a visitor for DumpSegment, whose own upper bound would drop the rest of a partly overwritten batch.
func (r *logReplay) visitUntil(end uint64) func(types.SegmentInfo, types.LogEntry) (bool, error) {
	return func(_ types.SegmentInfo, stored types.LogEntry) (bool, error) {
		if stored.Index >= end {
			return false, nil
		}
		return true, r.add(stored)
	}
}

func (r *logReplay) add(stored types.LogEntry) error {
	history := r.history
	entry, intact := decodeSealed(stored)
	if stored.Index == history.Index {
		if intact && entry.Term != history.Term {
			return errSuperseded
		}
		return nil
	}
	if !intact || entry.Index != history.Index+1 || entry.Term < history.Term {
		return fmt.Errorf("entry %d: %w", history.Index+1, errSpoilt)
	}
	if entry.Type == raft.LogCommand {
		if err := r.apply(entry.Data); err != nil {
			r.applyErr = fmt.Errorf("entry %d: %w", entry.Index, err)
			return r.applyErr
		}
	}
	history.Term, history.Index = entry.Term, entry.Index
	return nil
}

// decodeSealed decodes an entry, and reports whether it is the one that was written at its index.
func decodeSealed(stored types.LogEntry) (entry raft.Log, intact bool) {
	defer func() { _ = recover() }() // raft-wal's decoder panics on some damage, and intact then stays false
	err := new(wal.BinaryCodec).Decode(stored.Data, &entry)
	return entry, err == nil && entry.Index == stored.Index && bytes.Equal(entry.Extensions, seal(&entry))
}

// checkAcked reports a history that ends before the directory's acknowledged mark.
func checkAcked(dir string, last uint64) error {
	content, err := os.ReadFile(filepath.Join(dir, ackedName))
	if err != nil {
		return err
	}
	index, intact := decodeAcked(content)
	if !intact {
		return errMarkSpoilt
	}
	return (&ackedMark{index: index}).check(last)
}
