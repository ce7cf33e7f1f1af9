package store

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/fnv"
	"math"

	"github.com/hashicorp/raft-wal/metadb"
)

// raft-wal keeps its list of segments and the votes in a bbolt file. bbolt maps that file and trusts its pages, so damage causes
// a fault, a panic or an endless loop, sometimes only at the next write. Its own Tx.Check reads the same mapping. checkBolt
// therefore verifies the structure in a copy before bbolt sees it. The layout is version 2, in the machine's byte order.
const (
	boltMagic        = 0xED0CDAED
	boltVersion      = 2
	boltMinPageBytes = 1 << 10
	boltMaxPageBytes = 1 << 24
	boltMetaPages    = 2
	boltNoFreeList   = math.MaxUint64

	boltBranchPage   = 0x01
	boltLeafPage     = 0x02
	boltFreeListPage = 0x10
	boltBucketEntry  = 0x01
)

// boltHeader starts every page. Overflow counts the further pages that its content occupies.
type boltHeader struct {
	ID          uint64
	Kind, Count uint16
	Overflow    uint32
}

// boltBucket starts the value of a bucket. If Root is 0, the bucket's only page follows inline.
type boltBucket struct{ Root, Sequence uint64 }

type boltMeta struct {
	Magic, Version, PageBytes, Flags uint32
	Buckets                          boltBucket
	FreeList, Pages, Transaction     uint64
	Checksum                         uint64
}

type boltBranch struct {
	Offset, KeyBytes uint32
	Child            uint64
}

type boltLeaf struct{ Flags, Offset, KeyBytes, ValueBytes uint32 }

// boltVisitor is called with each entry of a bucket.
type boltVisitor func(flags uint32, key, value []byte) error

// boltFile is a bbolt file that is being checked.
type boltFile struct {
	content   []byte
	pageBytes uint64
	claimed   []bool // for each page, whether it has been found in use or free
}

// checkBolt verifies that bbolt can safely read and update a file, and that it has raft-wal's buckets. It cannot verify the
// values, which have no checksum.
func checkBolt(content []byte) error { return readBolt(content, map[boltKey]string{}) }

type boltKey struct{ bucket, key string }

// readBolt is checkBolt, which also adds the file's content to values.
func readBolt(content []byte, values map[boltKey]string) error {
	meta, found := currentBoltMeta(content)
	if !found {
		return errors.New("it has no valid header")
	}
	if meta.Pages > uint64(len(content))/uint64(meta.PageBytes) {
		return errors.New("it is truncated")
	}
	f := boltFile{content: content, pageBytes: uint64(meta.PageBytes), claimed: make([]bool, meta.Pages)}
	missing := map[string]bool{metadb.MetaBucket: true, metadb.StableBucket: true}
	err := f.walk(meta.Buckets.Root, func(flags uint32, name, value []byte) error {
		if flags != boltBucketEntry {
			return errMalformed
		}
		delete(missing, string(name))
		return f.checkBucket(value, func(key, value []byte) { values[boltKey{string(name), string(key)}] = string(value) })
	})
	if err != nil {
		return err
	}
	if len(missing) > 0 {
		return errors.New("a bucket is missing")
	}
	if err := f.checkFreeList(meta.FreeList); err != nil {
		return fmt.Errorf("the list of free pages: %w", err)
	}
	return nil
}

// currentBoltMeta chooses between the two meta pages as bbolt does. A crash may have torn one of them.
func currentBoltMeta(content []byte) (boltMeta, bool) {
	first, firstValid := boltMetaAt(content, 0)
	for size := uint32(boltMinPageBytes); size <= boltMaxPageBytes; size *= 2 {
		second, valid := boltMetaAt(content, int(size))
		if valid && second.PageBytes == size && (!firstValid || second.Transaction > first.Transaction) {
			return second, true
		}
	}
	return first, firstValid
}

func boltMetaAt(content []byte, offset int) (meta boltMeta, valid bool) {
	page := content[min(offset, len(content)):]
	if _, err := decodeBolt(page, &boltHeader{}, &meta); err != nil {
		return meta, false
	}
	sum := fnv.New64a()
	summed := binary.Size(meta) - binary.Size(meta.Checksum)
	_, _ = sum.Write(page[binary.Size(boltHeader{}):][:summed])
	return meta, meta.Magic == boltMagic && meta.Version == boltVersion && meta.Checksum == sum.Sum64() && meta.PageBytes > 0
}

// decodeBolt decodes consecutive fields, and returns what follows them.
func decodeBolt(b []byte, fields ...any) ([]byte, error) {
	for _, field := range fields {
		n, err := binary.Decode(b, binary.NativeEndian, field)
		if err != nil {
			return nil, errMalformed
		}
		b = b[n:]
	}
	return b, nil
}

// claim fails for a page that does not exist or has another use, which also rules out cycles.
func (f *boltFile) claim(id uint64) error {
	if id < boltMetaPages || id >= uint64(len(f.claimed)) || f.claimed[id] {
		return fmt.Errorf("invalid reference to page %d", id)
	}
	f.claimed[id] = true
	return nil
}

// page claims a page with its overflow, and returns its header and what follows that.
func (f *boltFile) page(id uint64) (header boltHeader, body []byte, err error) {
	if err := f.claim(id); err != nil {
		return header, nil, err
	}
	start := id * f.pageBytes
	if _, err := decodeBolt(f.content[start:], &header); err != nil || header.ID != id {
		return header, nil, errMalformed
	}
	end := id + 1 + uint64(header.Overflow)
	for next := id + 1; next < end; next++ {
		if err := f.claim(next); err != nil {
			return header, nil, err
		}
	}
	body, err = decodeBolt(f.content[start:end*f.pageBytes], &header)
	return header, body, err
}

// walk visits the entries of the tree that starts at a page.
func (f *boltFile) walk(id uint64, visit boltVisitor) error {
	header, body, err := f.page(id)
	switch {
	case err != nil:
	case header.Kind == boltBranchPage && header.Count > 0:
		err = f.walkBranch(header, body, visit)
	default:
		err = walkBoltLeaf(header, body, visit)
	}
	if err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	return nil
}

func (f *boltFile) walkBranch(header boltHeader, body []byte, visit boltVisitor) error {
	for range header.Count {
		var branch boltBranch
		rest, err := decodeBolt(body, &branch)
		if err != nil || branch.KeyBytes == 0 || uint64(branch.Offset)+uint64(branch.KeyBytes) > uint64(len(body)) {
			return errMalformed
		}
		if err := f.walk(branch.Child, visit); err != nil {
			return err
		}
		body = rest
	}
	return nil
}

func walkBoltLeaf(header boltHeader, body []byte, visit boltVisitor) error {
	if header.Kind != boltLeafPage {
		return errMalformed
	}
	var previous []byte
	for range header.Count {
		var leaf boltLeaf
		rest, err := decodeBolt(body, &leaf)
		if err != nil || uint64(leaf.Offset)+uint64(leaf.KeyBytes)+uint64(leaf.ValueBytes) > uint64(len(body)) {
			return errMalformed
		}
		entry := body[leaf.Offset:]
		key, value := entry[:leaf.KeyBytes], entry[leaf.KeyBytes:][:leaf.ValueBytes]
		if bytes.Compare(key, previous) <= 0 { // this also rejects an empty key
			return errMalformed
		}
		if err := visit(leaf.Flags, key, value); err != nil {
			return err
		}
		previous, body = key, rest
	}
	return nil
}

// checkBucket checks a bucket of plain values, and visits each.
func (f *boltFile) checkBucket(value []byte, visit func(key, value []byte)) error {
	plain := func(flags uint32, key, value []byte) error {
		if flags != 0 {
			return errMalformed
		}
		visit(key, value)
		return nil
	}
	var bucket boltBucket
	inline, err := decodeBolt(value, &bucket)
	if err != nil {
		return err
	}
	if bucket.Root != 0 {
		return f.walk(bucket.Root, plain)
	}
	var header boltHeader
	body, err := decodeBolt(inline, &header)
	if err != nil || header.ID != 0 {
		return errMalformed
	}
	return walkBoltLeaf(header, body, plain)
}

func (f *boltFile) checkFreeList(id uint64) error {
	if id == boltNoFreeList {
		return nil
	}
	header, body, err := f.page(id)
	if err != nil {
		return err
	}
	if header.Kind != boltFreeListPage {
		return errMalformed
	}
	count := uint64(header.Count)
	if count == math.MaxUint16 { // the real count comes first
		if body, err = decodeBolt(body, &count); err != nil {
			return err
		}
	}
	for range count {
		var free uint64
		if body, err = decodeBolt(body, &free); err != nil {
			return err
		}
		if err := f.claim(free); err != nil {
			return err
		}
	}
	return nil
}
