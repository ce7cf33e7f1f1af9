package peers

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"io"
	"net"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

// The values in this file are those of the latest release, which can be a member of the same cluster. Change none that it reads.

func TestReleasedConstants(t *testing.T) {
	ops := []string{OpHello, OpPromise, OpWithdraw, OpJoin, OpPing, OpAgreed, OpIsMember, OpInit, OpAbandon, OpMembers, OpReplace, OpRemove, OpGrace}
	verdicts := []byte{byte(Welcome), byte(OtherCluster), byte(OtherIncarnation), byte(StartsFell), byte(tooMany), byte(Unconfirmed)}
	preface := Preface{Kind: KindRaft, Cluster: ClusterID{1}, Meant: Incarnation{2}, Own: Incarnation{3}, Start: Start{4, 5}, Slot: -1, Addresses: "a"}
	var message bytes.Buffer
	if err := writeMessage(&message, 7); err != nil {
		t.Fatal(err)
	}
	zeros := strings.Repeat("00", 15)
	for _, c := range [][2]string{
		{strings.Join(ops, " "), "hello promise withdraw join ping settled is-member init abandon members replace remove grace"},
		{handshakeMagic, "TKP1"},
		{string([]byte{KindRaft, KindAsk, KindVisit, KindAppend}), "RAVE"},
		{hex.EncodeToString(verdicts), "010203040506"},
		{hex.EncodeToString(preface.append(nil)), "5201" + zeros + "02" + zeros + "03" + zeros + "00000000000000040000000000000005ff000161"},
		{message.String(), "\x00\x00\x00\x017"},
	} {
		if c[0] != c[1] {
			t.Errorf("got %q, released as %q", c[0], c[1])
		}
	}
}

func TestReleasedJSONFields(t *testing.T) {
	for _, c := range []struct {
		message any
		fields  string
	}{
		{Question{}, "op promise cluster join members inc slot address reads first_token grace_seconds"},
		{Reply{}, "error retry leader outside hello cluster terms size applied settled reads yes status"},
		{Terms{}, "first_token grace_ns"},
		{Promise{}, "cluster by members Incs terms"},
		{Member{}, "Slot Client Peer Inc"},
		{Hello{}, "inc slot self members max_lease_ns formed cluster promised by leader durable reads highest_token has_leader"},
		{Status{}, "formed cluster node slot incarnation starts durable role term leader_slot leader size members commit_index " +
			"applied_index last_index change_pending since_contact_ns elections_won records_in_flight log_entries log_bytes " +
			"highest_token snapshot_index snapshot_age_ns ready reason"},
		{MemberStatus{}, "slot client peer incarnation state leader self seen live applied_index lag_entries lag_ns " +
			"reads_record_version since_answer_ns"},
	} {
		var names []string
		for _, field := range reflect.VisibleFields(reflect.TypeOf(c.message)) {
			name, _, _ := strings.Cut(field.Tag.Get("json"), ",")
			if name == "" {
				name = field.Name
			}
			names = append(names, name)
		}
		for name := range strings.FieldsSeq(c.fields) {
			if !slices.Contains(names, name) {
				t.Errorf("%T has lost the field %q", c.message, name)
			}
		}
	}
	ids, err := json.Marshal([]any{ClusterID{0xab}, Incarnation{0xcd}})
	if want := `["ab000000000000000000000000000000","cd000000000000000000000000000000"]`; err != nil || string(ids) != want {
		t.Errorf("IDs are encoded as %s (%v), released as %s", ids, err, want)
	}
}

// The test plays a released dialer, with its own copy of the labels and sizes.
func TestReleasedHandshake(t *testing.T) {
	token, nonce := []byte("token"), bytes.Repeat([]byte{7}, 16)
	sign := func(role string, parts ...[]byte) []byte {
		mac := hmac.New(sha256.New, token)
		mac.Write(slices.Concat([]byte("ticketing peer "+role+"\x00"), slices.Concat(parts...)))
		return mac.Sum(nil)
	}
	dialer, acceptor := net.Pipe()
	defer dialer.Close()
	go func() { // ends with the handshake
		defer acceptor.Close()
		_, _ = admit(acceptor, token, time.Time{}, func(*Preface) Verdict { return Verdict{Welcome, Incarnation{9}, Start{1, 2}} })
	}()
	exchange := func(send []byte, size int) []byte {
		reply := make([]byte, size)
		_, writeErr := dialer.Write(send)
		_, readErr := io.ReadFull(dialer, reply)
		if writeErr != nil || readErr != nil {
			t.Fatal(writeErr, readErr)
		}
		return reply
	}
	challenge := exchange(slices.Concat([]byte("TKP1"), nonce), 48)
	theirs := challenge[:16]
	if !bytes.Equal(challenge[16:], sign("acceptor", nonce, theirs)) {
		t.Error("the acceptor's proof has changed")
	}
	preface := slices.Concat([]byte("A"), make([]byte, 67))
	got := exchange(slices.Concat(preface, sign("dialer", nonce, theirs, preface)), 65)
	verdict := slices.Concat([]byte{1, 9}, make([]byte, 22), []byte{1, 0, 0, 0, 0, 0, 0, 0, 2})
	if want := slices.Concat(verdict, sign("verdict", nonce, theirs, verdict)); !bytes.Equal(got, want) {
		t.Errorf("the verdict is %x, released as %x", got, want)
	}
}
