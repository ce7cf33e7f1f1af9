package codec_test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/codec"
)

const membersFrame = "Pa:1 [::1]:2\n"

func TestMembersBytes(t *testing.T) {
	want := []string{"a:1", "[::1]:2"}
	if got := codec.AppendMembers([]byte("before"), want); string(got) != "before"+membersFrame {
		t.Errorf("encoded as %q", got)
	}
	for i := range len(membersFrame) {
		if _, n, err := codec.DecodeMembers([]byte(membersFrame[:i])); n != 0 || err != nil {
			t.Errorf("prefix of %d bytes: %d, %v", i, n, err)
		}
	}
	if got, n, err := codec.DecodeMembers([]byte(membersFrame + "Lb:1\n")); !slices.Equal(got, want) || n != len(membersFrame) || err != nil {
		t.Errorf("decoded as %q, %d, %v", got, n, err)
	}
	if _, _, err := codec.DecodeMembers([]byte("P" + strings.Repeat("a", codec.MaxMembersFrame))); !errors.Is(err, codec.ErrLineTooLong) {
		t.Errorf("a frame above the limit: %v", err)
	}
}

func TestMembersWithTheLongestNames(t *testing.T) {
	longest := strings.Repeat("a", 253) + ":65535"
	for given, want := range map[int]int{6: 6, 9: 7} {
		got, _, err := codec.DecodeMembers(codec.AppendMembers(nil, slices.Repeat([]string{longest}, given)))
		if err != nil || !slices.Equal(got, slices.Repeat([]string{longest}, want)) {
			t.Errorf("%d of %d addresses arrived (%v), want %d", len(got), given, err, want)
		}
	}
}

func TestBothHelloRequestsAreHellos(t *testing.T) {
	for frame, want := range map[string]bool{codec.HelloRequest: false, codec.HelloMembersRequest: true} {
		var r codec.Request
		if _, err := codec.V1Places.Decode([]byte(frame), &r); err != nil || !r.IsHello() || r.WantsMembers() != want {
			t.Errorf("%q: %+v, %v", frame, r, err)
		}
	}
}

func FuzzMembers(f *testing.F) {
	f.Add([]byte(membersFrame))
	f.Add([]byte("P" + strings.Repeat("a", codec.MaxMembersFrame-1) + "\n"))
	f.Fuzz(func(t *testing.T, frame []byte) {
		addrs, n, _ := codec.DecodeMembers(frame)
		if n == 0 {
			return
		}
		if n > codec.MaxMembersFrame+1 || frame[n-1] != '\n' {
			t.Errorf("%d bytes of %q were taken", n, frame)
		}
		if again, _, err := codec.DecodeMembers(codec.AppendMembers(nil, addrs)); !slices.Equal(again, addrs) || err != nil {
			t.Errorf("%q became %q, %v", addrs, again, err)
		}
	})
}
