package server

import (
	"testing"

	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/raftglue"
)

func TestOnlyASteadyFollowerRunsOnOneCore(t *testing.T) {
	got := 0
	p := processors{full: 4, set: func(n int) int { got = n; return 0 }}
	want := func(state string, n int) {
		t.Helper()
		if got != n {
			t.Errorf("%s: %d processors, want %d", state, got, n)
		}
	}
	known := raftglue.LeaderInfo{Known: true}
	p.setRole(raftglue.Role{Leader: known})
	want("learner", 4)
	done := p.duringSnapshot()
	p.setRole(raftglue.Role{Active: true, Leader: known})
	want("snapshot", 4)
	done()
	want("follower", 1)
	p.setRole(raftglue.Role{Active: true})
	want("candidate", 4)
	p.setRole(raftglue.Role{Active: true, Leading: true, Leader: known})
	want("leader", 4)
}

func TestFollowerWithOtherWorkKeepsItsProcessors(t *testing.T) {
	t.Setenv("GOMAXPROCS", "")
	for name, cfg := range map[string]settings.Settings{
		"embedded": {}, "HTTP": {OwnsProcess: true, HTTPBind: "x"}, "TLS": {OwnsProcess: true, TLSCert: "x"},
		"durable": {OwnsProcess: true, DataDir: "x"}, "audit log": {OwnsProcess: true, AuditDir: "x"}, "plain": {OwnsProcess: true},
	} {
		if got := mayFollowOnOneCore(&cfg); got != (name == "plain") {
			t.Errorf("%s: got %v", name, got)
		}
	}
	t.Setenv("GOMAXPROCS", "4")
	if mayFollowOnOneCore(&settings.Settings{OwnsProcess: true}) {
		t.Error("an explicit GOMAXPROCS is overridden")
	}
}
