package codec

import (
	"bytes"
	"strings"
)

const (
	// HelloMembersRequest is a HelloRequest that also asks for the members of the cluster. Its place is 1, which a server that
	// cannot name them ignores.
	HelloMembersRequest = "J\x00\x00\x00\x00" + "\x00\x00\x00\x00\x00\x00\x00\x00" + "\x00\x00\x00\x00\x00\x00\x00\x01" + helloKey + "\n"

	// MaxMembersFrame is the most bytes of a members frame before its LF. Five members and a successor fit with the longest host names.
	MaxMembersFrame = 2048

	placeWantsMembers = 1
)

// WantsMembers reports whether r, for which IsHello holds, also asks for the members.
func (r *Request) WantsMembers() bool { return r.Place&placeWantsMembers != 0 }

// AppendMembers appends the frame that names the members at addrs. An address that does not fit the frame is omitted.
func AppendMembers(dst []byte, addrs []string) []byte {
	start := len(dst)
	dst = append(dst, 'P')
	separator := ""
	for _, addr := range addrs {
		if len(dst)-start+len(separator)+len(addr) > MaxMembersFrame {
			continue
		}
		dst = append(dst, separator...)
		dst = append(dst, addr...)
		separator = " "
	}
	return append(dst, lf)
}

// StartsMembers reports whether the frame at the start of buf is for DecodeMembers rather than ClientWire.DecodeReply.
func StartsMembers(buf []byte) bool { return len(buf) > 0 && buf[0] == 'P' }

// DecodeMembers decodes the frame at the start of buf and returns its length, or 0 if it is incomplete. An error is a
// *FrameError.
func DecodeMembers(buf []byte) (addrs []string, n int, err error) {
	if len(buf) > 0 && !StartsMembers(buf) {
		return nil, 0, ErrBadOp
	}
	end := bytes.IndexByte(buf[:min(len(buf), MaxMembersFrame+1)], lf)
	switch {
	case end >= 0:
		return strings.Fields(string(buf[opHeader:end])), end + 1, nil
	case len(buf) > MaxMembersFrame:
		return nil, 0, ErrLineTooLong
	}
	return nil, 0, nil
}
