package raftglue

import (
	"errors"
	"reflect"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

var sampleAppend = raft.AppendEntriesRequest{
	ProtocolVersion: 3, ID: []byte("id"), Addr: []byte("address"),
	Term: 9, PrevLogEntry: 1 << 40, PrevLogTerm: 7, LeaderCommitIndex: 300,
	Entries: []*raft.Log{
		{Index: 1<<40 + 1, Term: 8, Type: raft.LogNoop},
		{Index: 1<<40 + 2, Term: 9, Data: []byte("record"), Extensions: []byte("x")},
	},
}

func TestAppendRequestRoundTrip(t *testing.T) {
	b := appendRequest(nil, &sampleAppend)
	var got raft.AppendEntriesRequest
	for size := range b {
		if decodeRequest(b[:size], &got) == nil {
			t.Errorf("a request truncated to %d bytes was accepted", size)
		}
	}
	if err := decodeRequest(b, &got); err != nil || !reflect.DeepEqual(got, sampleAppend) {
		t.Fatalf("decoded %+v, %v", got, err)
	}
	clear(b)
	if !reflect.DeepEqual(got.Entries, sampleAppend.Entries) {
		t.Error("the entries alias the buffer")
	}
}

func TestAppendResponseRoundTrip(t *testing.T) {
	var got raft.AppendEntriesResponse
	for _, want := range []raft.AppendEntriesResponse{{Term: 3, LastLog: 500, Success: true}, {Term: 4, NoRetryBackoff: true}} {
		err := decodeResponse(appendResponse(nil, raft.RPCResponse{Response: &want}), &got)
		if err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("decoded %+v, %v; want %+v", got, err, want)
		}
	}
	if err := decodeResponse(appendResponse(nil, raft.RPCResponse{Error: errors.New("no")}), &got); err == nil || err.Error() != "no" {
		t.Errorf("the follower's error became %v", err)
	}
}

func TestAppendCodecKnowsEveryField(t *testing.T) {
	for message, known := range map[reflect.Type]int{
		reflect.TypeFor[raft.AppendEntriesRequest](): 7, reflect.TypeFor[raft.AppendEntriesResponse](): 5,
		reflect.TypeFor[raft.RPCHeader](): 3, reflect.TypeFor[raft.Log](): 6,
	} {
		if message.NumField() != known {
			t.Errorf("%v has changed: review appendcodec.go", message)
		}
	}
}

func FuzzAppendCodec(f *testing.F) {
	f.Add(appendRequest(nil, &sampleAppend))
	f.Fuzz(func(t *testing.T, b []byte) {
		_ = decodeResponse(b, new(raft.AppendEntriesResponse))
		var first, second raft.AppendEntriesRequest
		if decodeRequest(b, &first) != nil {
			return
		}
		if err := decodeRequest(appendRequest(nil, &first), &second); err != nil || !reflect.DeepEqual(first, second) {
			t.Errorf("%+v became %+v, %v", first, second, err)
		}
	})
}

func TestLeaderKeepsOneAppendConnPerFollower(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		defer w.stopAll()
		w.serve()
		for slot := range w.procs {
			w.kill(slot)
			w.start(slot)
			w.within(10*time.Second, "all ready", w.allReady)
			w.mustCommit(time.Second)
			w.within(5*time.Second, "two connections", func() bool {
				conns, open := &w.led().consensus.Load().trans.appends, 0
				conns.mu.Lock()
				defer conns.mu.Unlock()
				for _, c := range conns.idle {
					open += btoi(c != nil)
				}
				return open == 2
			})
		}
		w.check()
	})
}
