// Package frames is the client's side of wire v1, byte by byte, for measurements and drills. It is written apart from
// package codec, so that a mistake there cannot hide itself, and it checks nothing that it sends: drills send what no
// client may.
//
//	client                               server
//	       <- sha256 SP nonce LF
//	digest LF ->
//	A wait lease owner key LF ->
//	       <- A token owner key LF
//	R token key LF ->
//	       <- R token key LF
//	J wait lease age owner place key LF ->
//	       <- Q owner place ahead key LF
//	       <- G token owner age key LF
//
// It refuses to know connections. Every function may be called from any goroutine.
package frames

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"time"
)

// MaxBytes is the longest frame with its LF; a longer reply is a fault of the server.
const MaxBytes = 193

// Op is the first byte of a frame.
type Op byte

// The ops of PROTOCOL.md section 2; Acquire and Release are those of the replies Granted and Released as well.
const (
	KeepAlive Op = '\n'
	Acquire   Op = 'A'
	Release   Op = 'R'
	Granted   Op = 'A'
	Released  Op = 'R'
	TimedOut  Op = 'T'
	Busy      Op = 'B'
	NotHeld   Op = 'N'
	Moved     Op = 'M'
	Leader    Op = 'L'
	Error     Op = 'E'
	Join      Op = 'J' // PROTOCOL.md section 9, as are the next two
	Queued    Op = 'Q'
	Placed    Op = 'G' // a join's Granted
	Timed     Op = 'W' // a resumable acquire that needs no re-sends, and its grant
	Renew     Op = 'X' // a renewal, and its confirmation
)

// Errors of Decode and AppendAnswer.
var (
	ErrReply     = errors.New("frames: not a reply of wire v1")
	ErrChallenge = errors.New("frames: not a challenge of wire v1")
)

// Reply is one frame from the server. Text borrows the buffer it was decoded from.
type Reply struct {
	Op    Op
	Token uint64 // Granted, Placed, Timed, Released, NotHeld
	Owner uint64 // Granted, Placed, Timed, Queued, TimedOut, Busy
	Text  []byte // the key, the address (Moved, Leader) or the reason (Error)
	Place uint64 // Queued
}

// Decode decodes the frame at the start of buf into r. n is 0 while buf holds only a part of it, else the bytes it
// takes. An error says that these bytes are no frame.
func Decode(buf []byte, r *Reply) (n int, err error) {
	if len(buf) == 0 {
		return 0, nil
	}
	header := 1
	switch op := Op(buf[0]); op {
	case KeepAlive:
		*r = Reply{Op: op}
		return 1, nil
	case Granted:
		header = 17
	case Placed:
		header = 19
	case Queued, Timed:
		header = 21
	case Released, NotHeld, TimedOut, Busy, Renew:
		header = 9
	case Moved, Leader, Error:
	default:
		return 0, ErrReply
	}
	if len(buf) < header {
		return 0, nil
	}
	end := bytes.IndexByte(buf[header:min(len(buf), MaxBytes)], '\n')
	if end < 0 {
		if len(buf) >= MaxBytes {
			return 0, ErrReply
		}
		return 0, nil
	}
	*r = Reply{Op: Op(buf[0]), Text: buf[header : header+end]}
	switch r.Op {
	case Granted, Placed, Timed:
		r.Token, r.Owner = binary.BigEndian.Uint64(buf[1:]), binary.BigEndian.Uint64(buf[9:])
	case Released, NotHeld, Renew:
		r.Token = binary.BigEndian.Uint64(buf[1:])
	case Queued:
		r.Owner, r.Place = binary.BigEndian.Uint64(buf[1:]), binary.BigEndian.Uint64(buf[9:])
	case TimedOut, Busy:
		r.Owner = binary.BigEndian.Uint64(buf[1:])
	}
	return header + end + 1, nil
}

// AppendAcquire appends an acquire. wait and lease are in seconds.
func AppendAcquire[K []byte | string](dst []byte, wait, lease uint8, owner uint64, key K) []byte {
	dst = append(dst, byte(Acquire), wait, lease)
	dst = binary.BigEndian.AppendUint64(dst, owner)
	dst = append(dst, key...)
	return append(dst, '\n')
}

// AppendJoin appends a join that is sent for the first time. wait and lease are in seconds.
func AppendJoin[K []byte | string](dst []byte, wait, lease uint8, owner uint64, key K) []byte {
	dst = append(dst, byte(Join), wait, lease, 0, 0)
	dst = binary.BigEndian.AppendUint64(dst, owner)
	dst = binary.BigEndian.AppendUint64(dst, 0)
	dst = append(dst, key...)
	return append(dst, '\n')
}

// AppendTimed appends a W frame for one key. lease is in seconds; age and place are 0 when it is sent for the first time.
func AppendTimed[K []byte | string](dst []byte, wait time.Duration, lease uint8, age time.Duration, owner, place uint64, key K) []byte {
	return appendSet(dst, wait, lease, age, owner, place, key)
}

func appendSet[K []byte | string](dst []byte, wait time.Duration, lease uint8, age time.Duration, owner, place uint64, keys ...K) []byte {
	dst = binary.BigEndian.AppendUint32(append(dst, byte(Timed)), uint32(wait.Milliseconds()))
	dst = binary.BigEndian.AppendUint32(append(dst, lease), uint32(age.Milliseconds()))
	dst = binary.BigEndian.AppendUint64(dst, owner)
	dst = binary.BigEndian.AppendUint64(dst, place)
	dst = append(dst, byte(len(keys)))
	for _, key := range keys {
		dst = append(dst, byte(len(key)))
		dst = append(dst, key...)
	}
	return append(dst, '\n')
}

// AppendRenew appends a renewal; lease is in seconds.
func AppendRenew[K []byte | string](dst []byte, token uint64, lease uint8, key K) []byte {
	dst = binary.BigEndian.AppendUint64(append(dst, byte(Renew)), token)
	dst = append(dst, lease)
	dst = append(dst, key...)
	return append(dst, '\n')
}

// AppendRelease appends a release.
func AppendRelease[K []byte | string](dst []byte, token uint64, key K) []byte {
	dst = append(dst, byte(Release))
	dst = binary.BigEndian.AppendUint64(dst, token)
	dst = append(dst, key...)
	return append(dst, '\n')
}

// AppendAnswer appends the digest line that answers a challenge line, given without its LF, for a client token.
func AppendAnswer(dst, challenge, token []byte) ([]byte, error) {
	nonce, ok := bytes.CutPrefix(challenge, []byte("sha256 "))
	if !ok || len(nonce) != 8 {
		return dst, ErrChallenge
	}
	hash := sha256.New()
	hash.Write(token)
	hash.Write(nonce)
	dst = base64.RawURLEncoding.AppendEncode(dst, hash.Sum(nil))
	return append(dst, '\n'), nil
}
