package store

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"
	"sync/atomic"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// In raft-wal's format, a segment is a header and a series of frames. Each batch of frames ends with
// a commit frame, which has the checksum of all bytes since the previous one.
const (
	segmentHeaderBytes = 32
	frameHeaderBytes   = 8 // the type at offset 0, and the length or checksum at offset 4
	frameAlignBytes    = 8
	segmentReadBytes   = 64 << 10
)

// verifySegmentFile verifies a segment of a log that ends at last. It opens the file by name, as
// the next start will: raft-wal's own descriptor would still read a file that has been deleted.
func verifySegmentFile(path string, info types.SegmentInfo, last uint64, bytesRead *atomic.Int64) error {
	file, err := os.Open(path)
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	if last < info.BaseIndex { // even its header is yet to be written
		return nil
	}
	err = verifySegment(file, info, last)
	offset, _ := file.Seek(0, io.SeekCurrent) // a failure only shortens a pause
	bytesRead.Add(offset)
	return err
}

// verifySegment verifies the batches of a sealed segment up to its index, and those of an unsealed
// one up to the entry last. Later batches may be half written.
func verifySegment(file io.Reader, info types.SegmentInfo, last uint64) error {
	r := batchReader{in: bufio.NewReaderSize(file, segmentReadBytes), next: info.BaseIndex}
	done := func() bool { return r.next > last }
	if !info.SealTime.IsZero() {
		done = func() bool { return r.sawIndex }
	}
	err := r.consume(segmentHeaderBytes)
	for err == nil && !done() {
		err = r.verifyBatch()
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	if err != nil {
		return fmt.Errorf("near entry %d: %w", r.next, err)
	}
	return nil
}

// batchReader reads a segment batch by batch.
type batchReader struct {
	in       *bufio.Reader
	sum      uint32 // of the current batch so far
	next     uint64 // index of the next entry
	sawIndex bool
}

func (r *batchReader) verifyBatch() error {
	for {
		header, err := r.in.Peek(frameHeaderBytes)
		if err != nil {
			return err
		}
		value := binary.LittleEndian.Uint32(header[4:])
		switch header[0] {
		case segment.FrameEntry:
			r.next++
		case segment.FrameIndex:
			r.sawIndex = true
		case segment.FrameCommit:
			return r.endBatch(value)
		default:
			return errMalformed
		}
		padded := (int64(value) + frameAlignBytes - 1) / frameAlignBytes * frameAlignBytes
		if err := r.consume(frameHeaderBytes + padded); err != nil {
			return err
		}
	}
}

func (r *batchReader) endBatch(sum uint32) error {
	if sum != r.sum {
		return errChecksum
	}
	r.sum = 0
	_, err := r.in.Discard(frameHeaderBytes)
	return err
}

// consume adds the next n bytes to the checksum.
func (r *batchReader) consume(n int64) error {
	for n > 0 {
		chunk, err := r.in.Peek(int(min(n, segmentReadBytes)))
		if err != nil {
			return err
		}
		r.sum = crc32.Update(r.sum, castagnoli, chunk)
		n -= int64(len(chunk))
		_, _ = r.in.Discard(len(chunk)) // they are buffered
	}
	return nil
}
