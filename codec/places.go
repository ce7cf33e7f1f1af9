package codec

import (
	"encoding/binary"
	"time"
)

// V1Places extends V1 with the resumable acquires J and W, which may be re-sent and keep their queue position, and with lease
// renewal, X (PROTOCOL.md section 9). A client that sends none of them sees exactly V1.
var V1Places Wire = v1Places{}

const (
	joinHeader   = 1 + 1 + 1 + 2 + 8 + 8 // op, wait, lease, age, owner, place
	extendHeader = 1 + 8 + 1             // op, token, lease
	queuedHeader = 1 + 8 + 8 + 4         // op, owner, place, ahead
	placedHeader = 1 + 8 + 8 + 2         // op, token, owner, age
)

type v1Places struct{ v1 }

func (w v1Places) Decode(buf []byte, r *Request) (n int, err error) {
	if len(buf) == 0 {
		return 0, nil
	}
	switch buf[0] {
	case 'J':
		return decodeJoin(buf, r)
	case 'W':
		return decodeTimed(buf, r)
	case 'X':
		return decodeExtend(buf, r)
	}
	return w.v1.Decode(buf, r)
}

func decodeJoin(buf []byte, r *Request) (n int, err error) {
	end, err := textEnd(buf, joinHeader)
	if end == 0 {
		return 0, err
	}
	wait, lease := buf[1], buf[2]
	if lease == 0 && wait != 0 || lease > maxLeaseSeconds8 { // both 0: the acquire is called off
		return 0, ErrBadLease
	}
	key := buf[joinHeader:end:end]
	if !validKey(key) {
		return 0, ErrBadKey
	}
	*r = Request{
		Op:    Acquire,
		Flags: Placed,
		ID:    binary.BigEndian.Uint64(buf[5:]),
		Wait:  wait8(wait),
		Lease: time.Duration(lease) * time.Second,
		Age:   time.Duration(binary.BigEndian.Uint16(buf[3:])) * time.Second,
		Place: binary.BigEndian.Uint64(buf[13:]),
		Key:   key,
	}
	if r.ID != 0 {
		r.Flags |= Idempotent
	}
	return end + 1, nil
}

func decodeExtend(buf []byte, r *Request) (n int, err error) {
	end, err := textEnd(buf, extendHeader)
	if end == 0 {
		return 0, err
	}
	lease := buf[9]
	if lease == 0 || lease > maxLeaseSeconds8 {
		return 0, ErrBadLease
	}
	key := buf[extendHeader:end:end]
	if !validKey(key) {
		return 0, ErrBadKey
	}
	*r = Request{Op: Extend, Token: binary.BigEndian.Uint64(buf[1:]), Lease: time.Duration(lease) * time.Second, Key: key}
	return end + 1, nil
}

func (w v1Places) AppendReply(dst []byte, r *Reply) ([]byte, After) {
	switch {
	case r.Kind == Extended:
		return appendNumberKey(append(dst, 'X'), r.Token, r.Key), Stay
	case r.Flags&Placed == 0:
		return w.v1.AppendReply(dst, r)
	}
	switch r.Kind {
	case Granted:
		if r.Flags&Timed != 0 {
			return appendTimedGrant(dst, r), Stay
		}
		dst = binary.BigEndian.AppendUint64(append(dst, 'G'), r.Token)
		dst = binary.BigEndian.AppendUint64(dst, r.ID)
		dst = binary.BigEndian.AppendUint16(dst, wholeSecondsDown(r.Age))
		return appendKey(dst, r.Key), Stay
	case Queued:
		dst = binary.BigEndian.AppendUint64(append(dst, 'Q'), r.ID)
		dst = binary.BigEndian.AppendUint64(dst, r.Place)
		dst = binary.BigEndian.AppendUint32(dst, r.Ahead)
		return appendKey(dst, r.Key), Stay
	case LostQueued:
		// No B: the client sends the join again to whoever leads now, and finds its place there.
		return w.v1.AppendReply(dst, &Reply{Kind: LostProposed, Leader: r.Leader})
	case Rejected: // as V1 answers its first byte: this server takes no joins
		return appendError(dst, r.Reason), End
	case StopQueued:
		return dst, Stay // likewise; that this node stops is said to the connection as a whole
	}
	return w.v1.AppendReply(dst, r)
}

// wholeSecondsDown rounds down, and ends at the highest that a frame can say. An age that was rounded up would have the client
// believe in a lease that is over.
func wholeSecondsDown(d time.Duration) uint16 { return uint16(min(d/time.Second, 1<<16-1)) }
