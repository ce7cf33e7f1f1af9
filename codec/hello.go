package codec

import (
	"bytes"
	"encoding/binary"
	"math"
	"time"
)

// Capabilities is the set of protocol extensions that a server supports. Clients ignore bits that they do not know.
type Capabilities uint32

// The capabilities of a Hello.
const (
	CanResume  Capabilities = 1 << iota // resumable acquires and lease renewal
	CanKeySets                          // Timed acquires: several keys, and grants that report the time waited
)

// Hello describes a server to a client. The server sends it in reply to HelloRequest, and again whenever it changes.
type Hello struct {
	Capabilities Capabilities
	// Sequence identifies the sequence of fencing tokens: no token is issued twice under one value. It is 0 on a member
	// that has not joined its cluster yet.
	Sequence uint64
	Volatile bool          // the sequence ends with the server process
	Leading  bool          // the server is a standalone node or the serving leader
	Grace    time.Duration // the rest of the grace period, rounded up to milliseconds
	Addr     string        // the address by which other members name this one; empty on a standalone node
	// Members is the addresses of a leader's cluster, separated by spaces. It has a frame of its own: see AppendMembers.
	Members string
}

const (
	// HelloRequest asks for a Hello. It has the form of a cancellation that matches no acquire, so a server that supports
	// resumable acquires but not the hello answers it and keeps the connection.
	HelloRequest = "J\x00\x00\x00\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00" + helloKey + "\n"

	// VersionCheck tells apart the protocol versions that share a handshake. It is an acquire that all of them reject:
	// V1 with BadLease, V03 and V01 with BadKey.
	VersionCheck = "A\x00\x00\x00\x01      kk\n"

	helloKey    = "ticketing/hello"
	helloHeader = 1 + 4 + 1 + 8 + 4 // op, capabilities, flags, sequence, grace

	helloLeading  = 1
	helloVolatile = 2
)

// IsHello reports whether r was decoded from HelloRequest.
func (r *Request) IsHello() bool { return r.ID == 0 && r.CallsOff() && string(r.Key) == helloKey }

// AppendHello appends the frame of h. An address that does not fit the frame is omitted.
func AppendHello(dst []byte, h Hello) []byte {
	var flags byte
	if h.Leading {
		flags |= helloLeading
	}
	if h.Volatile {
		flags |= helloVolatile
	}
	if len(h.Addr) > MaxTextFrame-helloHeader {
		h.Addr = ""
	}
	dst = binary.BigEndian.AppendUint32(append(dst, 'H'), uint32(h.Capabilities))
	dst = binary.BigEndian.AppendUint64(append(dst, flags), h.Sequence)
	dst = binary.BigEndian.AppendUint32(dst, uint32(min((h.Grace+time.Millisecond-1)/time.Millisecond, math.MaxUint32)))
	return appendText(dst, h.Addr)
}

// StartsHello reports whether the frame at the start of buf is for DecodeHello rather than ClientWire.DecodeReply.
func StartsHello(buf []byte) bool { return len(buf) > 0 && buf[0] == 'H' }

// DecodeHello decodes the frame at the start of buf and returns its length, or 0 if it is incomplete. An error is a
// *FrameError.
func DecodeHello(buf []byte) (h Hello, n int, err error) {
	if len(buf) > 0 && !StartsHello(buf) {
		return h, 0, ErrBadOp
	}
	end, err := textEnd(buf, helloHeader)
	if end == 0 {
		return h, 0, err
	}
	addr, _, _ := bytes.Cut(buf[helloHeader:end], []byte(" ")) // the rest is reserved
	return Hello{
		Capabilities: Capabilities(binary.BigEndian.Uint32(buf[1:])),
		Leading:      buf[5]&helloLeading != 0,
		Volatile:     buf[5]&helloVolatile != 0,
		Sequence:     binary.BigEndian.Uint64(buf[6:]),
		Grace:        time.Duration(binary.BigEndian.Uint32(buf[14:])) * time.Millisecond,
		Addr:         string(addr),
	}, end + 1, nil
}
