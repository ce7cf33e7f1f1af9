package locktable

import (
	"bytes"
	"hash/maphash"
	"math/bits"
	"slices"
	"strconv"
)

// The permits of a semaphore are the keys NAME#0, NAME#1 and so on.

// freePermit returns the lowest free index. It is at most s.holders.size, and so below the capacity whenever there is room.
func (s *semaphore) freePermit() uint16 {
	for i, word := range s.permits {
		if ^word != 0 {
			return uint16(i*64 + bits.TrailingZeros64(^word))
		}
	}
	return uint16(len(s.permits) * 64)
}

func (s *semaphore) togglePermit(permit uint16) {
	for len(s.permits) <= int(permit/64) {
		s.permits = append(s.permits, 0)
	}
	s.permits[permit/64] ^= 1 << (permit % 64)
}

func (s *semaphore) permitKey(permit uint16) KeySet {
	name := s.name + "#" + strconv.Itoa(int(permit))
	return append(KeySet{byte(len(name))}, name...)
}

// permitOwner returns NAME for a key NAME#digits, given with its length byte, and nil for any other key.
func permitOwner(name []byte) []byte {
	end := len(name)
	for end > 1 && '0' <= name[end-1] && name[end-1] <= '9' {
		end--
	}
	if owner, ok := bytes.CutSuffix(name[1:end], []byte("#")); ok && end < len(name) {
		return owner
	}
	return nil
}

// permitNames counts a collection's keys of the form NAME#digits by NAME, so that creating a semaphore need not scan the keys. It
// keeps hashes, which allocate nothing; a collision could only reject a creation. The zero value is empty.
type permitNames struct {
	counts map[uint64]int
	grown  bool // counts has been too large to keep once it is empty
}

var permitSeed = maphash.MakeSeed()

// count adds a key, given with its length byte, or with n = -1 subtracts it.
func (p *permitNames) count(name []byte, n int) {
	owner := permitOwner(name)
	if len(owner) == 0 {
		return
	}
	if p.counts == nil {
		p.counts = map[uint64]int{}
	}
	hash := maphash.Bytes(permitSeed, owner)
	p.counts[hash] += n
	if p.counts[hash] == 0 {
		delete(p.counts, hash)
	}
	p.grown = p.grown || len(p.counts) > listKept
	if p.grown && len(p.counts) == 0 {
		*p = permitNames{}
	}
}

func (p *permitNames) has(owner string) bool { return p.counts[maphash.String(permitSeed, owner)] > 0 }

// permitsActive reports whether any key NAME#digits is held, waited for, or named by an entry in flight.
func (e *engine) permitsActive(name string) bool {
	return e.table.index.permits.has(name) || e.sales.queuedPermits.has(name) || e.epoch.plannedPermits.has(name)
}

// isPermit reports whether a key, given with its length byte, belongs to a semaphore that exists or is being created.
func (e *engine) isPermit(name []byte) bool {
	owner := permitOwner(name)
	return len(owner) > 0 && (e.sales.semaphore(string(owner)) != nil || e.epoch.changing[string(owner)])
}

// namesPermit reports whether any of the keys belongs to a semaphore.
func (e *engine) namesPermit(keys []named) bool {
	return slices.ContainsFunc(keys, func(k named) bool { return e.isPermit(k.name) })
}
