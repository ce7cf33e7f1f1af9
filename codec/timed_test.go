package codec_test

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/ticketing-go/ticketing/codec"
)

// referenceTimed decodes a W frame field by field.
func referenceTimed(buf []byte) verdict {
	const header = 27
	if len(buf) < header {
		return verdict{}
	}
	millis := func(b []byte) time.Duration {
		return time.Duration(referenceU64(append(make([]byte, 4, 8), b[:4]...))) * time.Millisecond
	}
	r := codec.Request{
		Op: codec.Acquire, Flags: codec.Placed | codec.Timed, Wait: millis(buf[1:]), Lease: time.Duration(buf[5]) * time.Second,
		Age: millis(buf[6:]), ID: referenceU64(buf[10:18]), Place: referenceU64(buf[18:26]),
	}
	if r.ID != 0 {
		r.Flags |= codec.Idempotent
	}
	switch {
	case buf[5] > 250, r.Lease == 0 && r.Wait > 0:
		return verdict{err: codec.ErrBadLease}
	case buf[26] < 1 || buf[26] > 16:
		return verdict{err: codec.ErrBadKey}
	}
	rest, last := buf[header:], ""
	for range buf[26] {
		if len(rest) > 0 && rest[0] > 128 {
			return verdict{err: codec.ErrBadKey}
		}
		if len(rest) == 0 || len(rest) < int(rest[0])+2 {
			return verdict{}
		}
		key := string(rest[1 : 1+rest[0]])
		if key <= last || strings.ContainsAny(key, " \n") || !utf8.ValidString(key) {
			return verdict{err: codec.ErrBadKey}
		}
		rest, last = rest[1+len(key):], key
	}
	if rest[0] != '\n' {
		return verdict{err: codec.ErrBadRequest}
	}
	end := len(buf) - len(rest)
	r.Set = buf[header:end]
	if buf[26] == 1 {
		r.Key, r.Set = r.Set[1:], nil
	}
	return verdict{n: end + 1, r: r}
}

// timedHeader is a W frame up to its keys: wait 1.5 s, lease 10 s, age 258 ms, owner 7, place 9.
const timedHeader = "W\x00\x00\x05\xdc\x0a\x00\x00\x01\x02\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x00\x00\x00\x00\x00\x09"

func TestTimedFrames(t *testing.T) {
	frame := []byte(timedHeader + "\x02\x01a\x0aseat-12345\n")
	want := codec.Request{
		Op: codec.Acquire, Flags: codec.Placed | codec.Timed | codec.Idempotent, Wait: 1500 * time.Millisecond, Lease: 10 * time.Second,
		Age: 258 * time.Millisecond, ID: 7, Place: 9, Set: []byte("\x01a\x0aseat-12345"),
	}
	var got codec.Request
	for i := range frame {
		if n, err := codec.V1Places.Decode(frame[:i], &got); n != 0 || err != nil {
			t.Fatalf("prefix of %d bytes: got %d, %v, want an incomplete frame", i, n, err)
		}
	}
	if n, err := codec.V1Places.Decode(frame, &got); n != len(frame) || err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %d, %v, %+v, want %+v", n, err, got, want)
	}

	grant := codec.Reply{Kind: codec.Granted, Flags: codec.Placed | codec.Timed, Token: 1, ID: 7, Age: 258999 * time.Microsecond, Key: []byte("a")}
	frame, _ = codec.V1Places.AppendReply(nil, &grant)
	if want := "W\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x07\x00\x00\x01\x02a\n"; string(frame) != want {
		t.Errorf("grant: got %q, want %q", frame, want)
	}
	var reply codec.Reply
	grant.Age = 258 * time.Millisecond
	if n, err := codec.ClientV1Places.DecodeReply(frame, &reply); n != len(frame) || err != nil || !reflect.DeepEqual(reply, grant) {
		t.Errorf("grant: got %d, %v, %+v, want %+v", n, err, reply, grant)
	}
}

func FuzzTimed(f *testing.F) {
	for _, keys := range []string{
		"\x01\x01a\n", "\x02\x01a\x01b\n", "\x02\x01b\x01a\n", "\x02\x01a\x01a\n", "\x00\n", "\x11", "\x01\x81", "\x01\x00\n",
		"\x01\x01\n\n", "\x01\x01 \n", "\x01\x01\xff\n", "\x01\x01ab\n",
	} {
		f.Add([]byte(timedHeader[1:] + keys))
	}
	f.Fuzz(func(t *testing.T, rest []byte) {
		frame := append([]byte("W"), rest...)
		var got codec.Request
		n, err := codec.V1Places.Decode(frame, &got)
		if want := referenceTimed(frame); n != want.n || !errors.Is(err, want.err) || !reflect.DeepEqual(got, want.r) {
			t.Fatalf("got %d, %v, %+v, want %+v", n, err, got, want)
		}
		if n > 0 && !bytes.Equal(codec.ClientV1Places.AppendRequest(nil, &got), frame[:n]) {
			t.Errorf("%+v does not encode to %q", got, frame[:n])
		}
	})
}
