package codec

import (
	"bytes"
	"encoding/binary"
	"math"
	"time"
)

// The W frame is a resumable acquire of up to MaxSetKeys keys, with its times in milliseconds. Its grant reports the time spent in
// the queue, so a waiting client has no need to re-send it.
const (
	timedHeader      = 1 + 4 + 1 + 4 + 8 + 8 + 1 // op, wait, lease, age, owner, place, number of keys
	timedGrantHeader = 1 + 8 + 8 + 4             // op, token, owner, age
	maxTimedFrame    = timedHeader + MaxSetBytes + 1
)

func (v1Places) MaxFrameBytes() int { return maxTimedFrame }

func decodeTimed(buf []byte, r *Request) (n int, err error) {
	if len(buf) < timedHeader {
		return 0, nil
	}
	wait, lease, count := readMillis(buf[1:]), buf[5], int(buf[timedHeader-1])
	waitsForNoLease := lease == 0 && wait != 0 // both 0 cancel the acquire
	if waitsForNoLease || lease > maxLeaseSeconds8 {
		return 0, ErrBadLease
	}
	end, err := timedEnd(buf, count)
	if end == 0 {
		return 0, err
	}
	*r = Request{
		Op:    Acquire,
		Flags: Placed | Timed,
		Wait:  wait,
		Lease: time.Duration(lease) * time.Second,
		Age:   readMillis(buf[6:]),
		ID:    binary.BigEndian.Uint64(buf[10:]),
		Place: binary.BigEndian.Uint64(buf[18:]),
	}
	if r.ID != 0 {
		r.Flags |= Idempotent
	}
	if count == 1 {
		r.Key = buf[timedHeader+1 : end : end]
	} else {
		r.Set = buf[timedHeader:end:end]
	}
	return end + 1, nil
}

// timedEnd validates the keys of a W frame and returns the offset of its LF, or 0 while the frame is incomplete.
func timedEnd(buf []byte, count int) (end int, err error) {
	if count == 0 || count > MaxSetKeys {
		return 0, ErrBadKey
	}
	end = timedHeader
	var previous []byte
	for range count {
		if len(buf) <= end {
			return 0, nil
		}
		size := int(buf[end])
		if size > MaxKeyBytes {
			return 0, ErrBadKey
		}
		end += 1 + size
		if len(buf) <= end {
			return 0, nil
		}
		key := buf[end-size : end]
		if !validKey(key) || bytes.IndexByte(key, lf) >= 0 || bytes.Compare(previous, key) >= 0 {
			return 0, ErrBadKey
		}
		previous = key
	}
	if buf[end] != lf {
		return 0, ErrBadRequest
	}
	return end, nil
}

func appendTimed(dst []byte, r *Request) []byte {
	wait := r.Wait
	if wait > 0 { // rounding must not turn a short wait into a single attempt
		wait = max(wait, time.Millisecond)
	}
	dst = appendMillis(append(dst, 'W'), wait)
	dst = append(dst, byte(wholeSeconds(r.Lease, maxLeaseSeconds8)))
	dst = appendMillis(dst, r.Age)
	dst = binary.BigEndian.AppendUint64(dst, r.ID)
	dst = binary.BigEndian.AppendUint64(dst, r.Place)
	return append(appendSet(dst, r), lf)
}

func appendTimedGrant(dst []byte, r *Reply) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, 'W'), r.Token)
	dst = binary.BigEndian.AppendUint64(dst, r.ID)
	return appendKey(appendMillis(dst, r.Age), r.Key)
}

func decodeTimedGrant(buf []byte, r *Reply) (n int, err error) {
	end, err := textEnd(buf, timedGrantHeader)
	if end == 0 {
		return 0, err
	}
	key, token := buf[timedGrantHeader:end:end], binary.BigEndian.Uint64(buf[1:])
	switch {
	case !validKey(key):
		return 0, ErrBadKey
	case token == 0:
		return 0, ErrBadRequest
	}
	*r = Reply{Kind: Granted, Flags: Placed | Timed, Token: token, ID: binary.BigEndian.Uint64(buf[9:]), Age: readMillis(buf[17:]), Key: key}
	return end + 1, nil
}

func readMillis(b []byte) time.Duration {
	return time.Duration(binary.BigEndian.Uint32(b)) * time.Millisecond
}

// appendMillis rounds down and saturates: an age that was rounded up would let the client rely on an expired lease.
func appendMillis(dst []byte, d time.Duration) []byte {
	return binary.BigEndian.AppendUint32(dst, uint32(min(max(d, 0)/time.Millisecond, math.MaxUint32)))
}
