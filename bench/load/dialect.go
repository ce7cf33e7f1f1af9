package load

import (
	"fmt"
	"net/http"

	"github.com/ticketing-go/ticketing/bench/load/frames"
)

// Dialect is how Arrivals takes and releases an uncontended lock in one protocol.
type Dialect interface {
	// AppendAcquire appends the request for a free key.
	AppendAcquire(dst []byte, key string) []byte
	// AppendRelease appends the release of a key, with the token of its grant.
	AppendRelease(dst []byte, key string, token uint64) []byte
	// Decode decodes the reply at the start of buf. A refusal is an error.
	Decode(buf []byte) (LockReply, error)
}

// Outcome is what a reply says about a lock.
type Outcome uint8

// The outcomes. A keep-alive or a notice has NoOutcome.
const (
	NoOutcome Outcome = iota
	LockGranted
	LockReleased
)

// LockReply is a reply that a Dialect has decoded.
type LockReply struct {
	Bytes   int // 0: the reply is not complete yet
	Outcome Outcome
	Token   uint64 // of a grant, if its release needs one
}

// dialectLeaseSeconds outlasts any wait that a run survives.
const dialectLeaseSeconds = 30

// FrameDialect is the Dialect of the lock protocol.
type FrameDialect struct{}

// AppendAcquire implements Dialect.
func (FrameDialect) AppendAcquire(dst []byte, key string) []byte {
	return frames.AppendAcquire(dst, 0, dialectLeaseSeconds, 1, key)
}

// AppendRelease implements Dialect.
func (FrameDialect) AppendRelease(dst []byte, key string, token uint64) []byte {
	return frames.AppendRelease(dst, token, key)
}

// Decode implements Dialect.
func (FrameDialect) Decode(buf []byte) (LockReply, error) {
	var frame frames.Reply
	size, err := frames.Decode(buf, &frame)
	if size == 0 {
		return LockReply{}, err
	}
	switch frame.Op {
	case frames.KeepAlive, frames.Leader:
		return LockReply{Bytes: size}, nil
	case frames.Granted:
		return LockReply{Bytes: size, Outcome: LockGranted, Token: frame.Token}, nil
	case frames.Released:
		return LockReply{Bytes: size, Outcome: LockReleased}, nil
	default:
		return LockReply{}, fmt.Errorf("%w: %q", frames.ErrAnswer, buf[:size])
	}
}

// httpDialect makes a reservation whose ID is its key.
type httpDialect struct{ headers string }

// OverHTTP returns the target and the Dialect for a server's HTTP API, which is at api.Addr.
func OverHTTP(api Target) (Target, Dialect) {
	api.Greet = noGreeting
	return api, httpDialect{httpHeaders(api)}
}

func (h httpDialect) AppendAcquire(dst []byte, key string) []byte {
	terms := fmt.Sprintf(`{"keys":[%q],"lease_seconds":%d}`, key, dialectLeaseSeconds)
	return appendRequest(dst, http.MethodPut, "/v1/reservations/"+key, h.headers, terms)
}

func (h httpDialect) AppendRelease(dst []byte, key string, _ uint64) []byte {
	return appendRequest(dst, http.MethodDelete, "/v1/reservations/"+key, h.headers, "")
}

func (httpDialect) Decode(buf []byte) (LockReply, error) {
	status, size, err := httpResponse(buf)
	if size == 0 {
		return LockReply{}, err
	}
	switch status {
	case http.StatusOK:
		return LockReply{Bytes: size, Outcome: LockGranted}, nil
	case http.StatusNoContent:
		return LockReply{Bytes: size, Outcome: LockReleased}, nil
	default:
		return LockReply{}, fmt.Errorf("unexpected response %.500q", buf)
	}
}
