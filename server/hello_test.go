package server

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/codec"
	"github.com/ticketing-go/ticketing/internal/locktable"
	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/raftglue"
)

// A new leader has not heard from the members, and so knows only that they read format 1.
func TestNewLeaderServesKeySetsAtOnce(t *testing.T) {
	s := startForHello(t)
	m := &member{decider: s.decider, role: raftglue.Role{Leading: true}}
	s.decider.call(func() { m.become(raftglue.Role{Leading: true, Reads: locktable.FormatBase}) })
	if got, want := s.hello().Capabilities, codec.CanResume|codec.CanKeySets; got != want {
		t.Errorf("capabilities %b, want %b", got, want)
	}
	request := codec.Request{Op: codec.Acquire, Flags: codec.Placed | codec.Timed, ID: 1, Lease: time.Minute, Set: keysOf(0)}
	c := talkTo(t, s, codec.ClientV1Places, s.settings.Bind)
	c.send(c.wire.AppendRequest(nil, &request))
	if reply, err := c.reply(); err != nil || reply.Kind != codec.Granted {
		t.Errorf("reply of kind %d (%v), want a grant", reply.Kind, err)
	}
}

// Clients of earlier releases end a connection on a frame that they do not know.
func TestMembersGoOnlyToClientsThatAsk(t *testing.T) {
	s := startForHello(t)
	m := &member{decider: s.decider, role: raftglue.Role{Leading: true}}
	setMembers := func(members string) {
		s.decider.call(func() { m.become(raftglue.Role{Leading: true, Members: members}) })
	}
	setMembers("a:1 b:1")
	asking := talkTo(t, s, codec.ClientV1Places, s.settings.Bind)
	asking.send([]byte(codec.HelloMembersRequest))
	earlier := talkTo(t, s, codec.ClientV1Places, s.settings.Bind)
	earlier.send([]byte(codec.HelloRequest))
	for _, members := range []string{"a:1 b:1", "a:1 " + strings.Repeat("c", 250) + ":1", "d:1"} {
		setMembers(members)
		for _, c := range []*talker{asking, earlier} {
			err := c.read(func(b []byte) (int, bool, error) {
				_, n, err := codec.DecodeHello(b)
				return n, n > 0, err
			})
			if err != nil {
				t.Fatalf("no hello for %q: %v", members, err)
			}
		}
		var got []string
		err := asking.read(func(b []byte) (n int, done bool, err error) {
			got, n, err = codec.DecodeMembers(b)
			return n, n > 0, err
		})
		if err != nil || strings.Join(got, " ") != members {
			t.Fatalf("members %q (%v), want %q", got, err, members)
		}
	}
}

func startForHello(t *testing.T) *Server {
	cfg, _, err := settings.Load(nil, []string{fmt.Sprint("BIND=127.0.0.1:", portPairs(t, 1)[0]), "ADMIN_BIND=", "DATA_DIR=", "GRACE=0"})
	if err != nil {
		t.Fatal(err)
	}
	s, err := Start(cfg, slog.New(slog.DiscardHandler))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { s.Stop() })
	return s
}

// Members of different releases exchange this text in the peer handshake.
func TestReleasedLeaderAddresses(t *testing.T) {
	const released = "a:1 b:2 c:3"
	leader := codec.Leader{Addr: "a:1", Addr03: "b:2", Addr01: "c:3"}
	if addresses(&leader) != released || *leaderOf(raftglue.LeaderInfo{Known: true, Addresses: released}) != leader {
		t.Errorf("addresses are written as %q, released as %q", addresses(&leader), released)
	}
}
