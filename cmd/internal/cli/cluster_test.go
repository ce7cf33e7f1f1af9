package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/testkit/realtime"
	"github.com/ticketing-go/ticketing/raftglue"
)

const secret = "a secret of the peers"

// quiet is a Machine that keeps nothing.
type quiet struct{}

func (quiet) Apply([][]byte) error                              { return nil }
func (quiet) Snapshot() func() []byte                           { return func() []byte { return []byte{} } }
func (quiet) Restore([]byte) error                              { return nil }
func (quiet) HighestToken() uint64                              { return 0 }
func (quiet) ShortenGrace(context.Context, time.Duration) error { return nil }
func (quiet) Role(raftglue.Role)                                {}

// console is a command line with an environment of its own.
type console map[string]string

func (c console) run(args ...string) (code int, out, errs string) {
	var o, e bytes.Buffer
	w := &World{Environ: func(k string) (string, bool) { v, ok := c[k]; return v, ok }, In: strings.NewReader(""), Out: &o, Errs: &serialWriter{to: &e}}
	code = Run(context.Background(), w, args)
	return code, o.String(), e.String()
}

func TestUsage(t *testing.T) {
	for _, c := range []struct {
		env  console
		args string
		code int
		says string
	}{
		{nil, "", exitUsage, "Usage:"},
		{nil, "members --help", exitGood, "replace"},
		{nil, "init --help", exitGood, "--first-token N"},
		{nil, "--version", exitGood, "ticketing "},
		{nil, "members replace -h", exitGood, "SLOT ADDRESS"},
		{nil, "grace --peer a:1", exitUsage, "SECONDS"},
		{nil, "grace -5 --peer a:1", exitUsage, "5"},
		{nil, "grace soon --peer a:1", exitUsage, "soon"},
		{nil, "frobnicate", exitUsage, "frobnicate"},
		{nil, "lok", exitUsage, "lock?"},
		{nil, "init", exitUsage, "--peer"},
		{console{"CLUSTER": "127.0.0.1:x"}, "init", exitUsage, "CLUSTER"},
		{console{"TICKETING_CLUSTER": "127.0.0.1:x"}, "members", exitUsage, "CLUSTER: "},
		{console{"CLUSTER": "a:1", "PEER_PORT_OFFSET": "x"}, "init", exitUsage, "PEER_PORT_OFFSET"},
		{nil, "init now", exitUsage, "now"},
		{nil, "init --first-token 0 --peer a:1", exitUsage, "1..18446744073709551614"},
		{nil, "init --first-token -5 --peer a:1", exitUsage, "first-token"},
		{nil, "init --abandon --grace 5 --peer a:1", exitUsage, "abandon"},
		{nil, "init --peer-token x", exitUsage, "peer-token"},
		{nil, "members replace 9 a:1 --peer a:1", exitUsage, "0..4"},
		{nil, "members remove --peer a:1", exitUsage, "SLOT"},
		{nil, "members remove 1 0123456789ab --peer a:1", exitUsage, "32 hex digits"},
		{console{"PEER_TOKEN": secret, "PEER_TOKEN_FILE": "/x"}, "members --peer a:1", exitUsage, "both"},
		{console{"PEER_TOKEN_FILE": "/does/not/exist"}, "members --peer a:1", exitUsage, "PEER_TOKEN_FILE"},
		{console{"PEER_TLS_CA": "/does/not/exist"}, "members --peer a:1", exitUsage, "PEER_TLS_CA"},
		{console{"PEER_TLS_CERT": "/does/not/exist"}, "members --peer a:1", exitUsage, "PEER_TLS_CERT"},
		{console{"PEER_TOKEN": secret}, "members --peer 127.0.0.1:1", exitBad, "127.0.0.1:1"},
		{nil, "status now", exitUsage, "now"},
		{nil, "status --admin 127.0.0.1:1", exitBad, "127.0.0.1:1"},
	} {
		code, out, errs := c.env.run(strings.Fields(c.args)...)
		if code != c.code || !strings.Contains(out+errs, c.says) || strings.Contains(out+errs, secret) {
			t.Errorf("ticketing %s: exit code %d, %q%q; want %d and %q", c.args, code, out, errs, c.code, c.says)
		}
		if code != exitGood && strings.Count(errs, "\n") > 1 {
			t.Errorf("ticketing %s: more than one line: %q", c.args, errs)
		}
	}
}

// freeMembers returns three client addresses whose peer ports are free.
func freeMembers(t *testing.T) (members []string) {
	for _, p := range freeNodePorts(t, 3) {
		members = append(members, daemon.Loopback(p.Client))
	}
	return members
}

func startMember(t *testing.T, members []string, slot int) {
	self := members[slot]
	peer, err := peers.PeerAddress(self, 1000)
	if err != nil {
		t.Fatal(err)
	}
	n, err := raftglue.Start(raftglue.Config{
		Self: self, Members: members, PeerBind: peer, PeerPortOffset: 1000, PeerToken: []byte(secret),
		Election: 2 * time.Second, Form: "explicit", NodeName: fmt.Sprint(slot), Addresses: self, Machine: quiet{},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), realtime.Hang)
		defer cancel()
		if err := n.Stop(ctx); err != nil {
			t.Error(err)
		}
	})
}

// Each member starts only after an attempt has failed without it.
func TestInitWaitsForStartingMembers(t *testing.T) {
	t.Parallel()
	members := freeMembers(t)
	env := console{"PEER_TOKEN": secret, "CLUSTER": strings.Join(members, ",")}
	w := &World{Environ: func(k string) (string, bool) { v, ok := env[k]; return v, ok }}
	first, _ := peers.PeerAddress(members[0], 1000)
	started := 0
	err := w.atStartingPeer(t.Context(), first, func(a peers.Admin) error {
		_, err := a.Init(0, nil)
		if err != nil && started < len(members) {
			startMember(t, members, started)
			started++
		}
		return err
	})
	if err != nil || started != len(members) {
		t.Fatalf("with %d members started: %v", started, err)
	}
	_, err = peers.Admin{Peer: first, Token: []byte("another token")}.Init(0, nil)
	_, again := peers.Admin{Peer: first, Token: []byte(secret)}.Init(0, nil)
	for _, err := range []error{err, again} {
		if err == nil || mayBeStarting(err) {
			t.Errorf("want an error that is not retried, got %v", err)
		}
	}
}

func TestClusterCommands(t *testing.T) {
	t.Parallel()
	members := freeMembers(t)
	for slot := range members {
		startMember(t, members, slot)
	}
	file := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(file, []byte(secret+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c := console{"PEER_TOKEN_FILE": file, "cluster": strings.Join(members, ",")}
	for _, step := range []struct {
		args, says string
		code       int
	}{
		{"members", "not ready: not part of a cluster: run", exitGood},
		{"init --abandon", "abandoned", exitGood},
		{"init --first-token 77 --grace 0 --json", `"first_token":77,"grace_ns":0}`, exitGood},
		{"init", "already", exitBad},
		{"init --abandon", "part of cluster", exitBad},
		{"members remove 4", "slot 4 is empty", exitBad},
		{"members remove 1 " + members[2], "has slot 2, not 1", exitBad},
		{"members remove 1 " + members[1] + " --json", members[2], exitGood},
		{"members remove 1", "slot 1 has no member;", exitGood},
		{"grace 0 --json", `{"ends_within_seconds":0}`, exitGood},
		{"members remove 2", "too few", exitBad},
	} {
		code, out, errs := c.run(strings.Fields(step.args)...)
		if code != step.code || !strings.Contains(out+errs, step.says) {
			t.Fatalf("ticketing %s: exit code %d, %q%q; want %d and %q", step.args, code, out, errs, step.code, step.says)
		}
	}
	code, out, errs := c.run("members", "--json")
	var s raftglue.Status
	if err := json.Unmarshal([]byte(out), &s); code != exitGood || err != nil || len(s.Members) != 2 || s.Size != 3 {
		t.Errorf("members --json: exit code %d, %s%s: %v", code, out, errs, err)
	}
	if _, out, _ := c.run("members"); !strings.Contains(out, members[0]) {
		t.Errorf("members: %q", out)
	}
}
