package codec_test

import (
	"errors"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
)

const helloFrame = "H\x00\x00\x00\x03\x01\x00\x00\x00\x00\x00\x00\x00\x0a\x00\x00\x05\xdca:1\n"

func TestHelloBytes(t *testing.T) {
	want := codec.Hello{Capabilities: codec.CanResume | codec.CanKeySets, Sequence: 10, Leading: true, Grace: 1500 * time.Millisecond, Addr: "a:1"}
	if got := codec.AppendHello(nil, want); string(got) != helloFrame {
		t.Errorf("encoded as %q", got)
	}
	for i := range len(helloFrame) {
		if _, n, err := codec.DecodeHello([]byte(helloFrame[:i])); n != 0 || err != nil {
			t.Errorf("prefix of %d bytes: %d, %v", i, n, err)
		}
	}
	for _, frame := range []string{helloFrame, helloFrame[:len(helloFrame)-1] + " reserved\n"} {
		if got, n, err := codec.DecodeHello([]byte(frame)); got != want || n != len(frame) || err != nil {
			t.Errorf("%q: %+v, %d, %v", frame, got, n, err)
		}
	}
}

func TestProbesAcquireNothingInAnyVersion(t *testing.T) {
	for wire, want := range map[codec.Wire]struct{ hello, check error }{
		codec.V1Places: {nil, codec.ErrBadLease},
		codec.V1:       {codec.ErrBadOp, codec.ErrBadLease},
		codec.V03:      {codec.ErrBadOp, codec.ErrBadKey},
		codec.V01:      {codec.ErrBadOp, codec.ErrBadKey},
	} {
		var r codec.Request
		if _, err := wire.Decode([]byte(codec.HelloRequest), &r); !errors.Is(err, want.hello) || r.IsHello() != (err == nil) {
			t.Errorf("hello on %s: %+v, %v", wire.Name(), r, err)
		}
		if _, err := wire.Decode([]byte(codec.VersionCheck), &r); !errors.Is(err, want.check) {
			t.Errorf("version check on %s: %v, want %v", wire.Name(), err, want.check)
		}
	}
}

func FuzzHello(f *testing.F) {
	f.Add([]byte(helloFrame))
	f.Fuzz(func(t *testing.T, frame []byte) {
		h, n, _ := codec.DecodeHello(frame)
		if n == 0 {
			return
		}
		if again, _, err := codec.DecodeHello(codec.AppendHello(nil, h)); again != h || err != nil {
			t.Errorf("%+v became %+v, %v", h, again, err)
		}
	})
}
