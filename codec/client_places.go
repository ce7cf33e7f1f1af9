package codec

import (
	"encoding/binary"
	"time"
)

// AppendRequest appends joins and extensions besides what v1 knows.
func (w v1Places) AppendRequest(dst []byte, r *Request) []byte {
	if r.Op != Extend && r.Flags&Placed == 0 {
		return w.v1.AppendRequest(dst, r)
	}
	if r.Op == Acquire && r.Flags&Timed != 0 {
		return appendTimed(dst, r)
	}
	lease := byte(wholeSeconds(r.Lease, maxLeaseSeconds8))
	if r.Op == Extend {
		dst = binary.BigEndian.AppendUint64(append(dst, 'X'), r.Token)
		return appendKey(append(dst, lease), r.Key)
	}
	dst = append(dst, 'J', byte(wholeSeconds(r.Wait, 255)), lease)
	dst = binary.BigEndian.AppendUint16(dst, wholeSecondsDown(r.Age))
	dst = binary.BigEndian.AppendUint64(dst, r.ID)
	return appendNumberKey(dst, r.Place, r.Key)
}

// DecodeReply decodes G, W, Q and X besides what v1 knows.
func (w v1Places) DecodeReply(buf []byte, r *Reply) (n int, err error) {
	header := tokenHeader
	switch {
	case len(buf) > 0 && buf[0] == 'W':
		return decodeTimedGrant(buf, r)
	case len(buf) > 0 && buf[0] == 'G':
		header = placedHeader
	case len(buf) > 0 && buf[0] == 'Q':
		header = queuedHeader
	case len(buf) == 0 || buf[0] != 'X':
		return w.v1.DecodeReply(buf, r)
	}
	end, err := textEnd(buf, header)
	if end == 0 {
		return 0, err
	}
	key, first := buf[header:end:end], binary.BigEndian.Uint64(buf[1:])
	switch {
	case !validKey(key):
		return 0, ErrBadKey
	case buf[0] == 'X':
		*r = Reply{Kind: Extended, Token: first, Key: key}
		return end + 1, nil
	}
	second := binary.BigEndian.Uint64(buf[9:])
	if buf[0] == 'Q' {
		if second == 0 {
			return 0, ErrBadRequest
		}
		*r = Reply{Kind: Queued, Flags: Placed, ID: first, Place: second, Ahead: binary.BigEndian.Uint32(buf[17:]), Key: key}
		return end + 1, nil
	}
	if first == 0 {
		return 0, ErrBadRequest
	}
	age := time.Duration(binary.BigEndian.Uint16(buf[17:])) * time.Second
	*r = Reply{Kind: Granted, Flags: Placed, Token: first, ID: second, Age: age, Key: key}
	return end + 1, nil
}
