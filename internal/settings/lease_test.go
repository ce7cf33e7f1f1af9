package settings

import (
	"testing"
	"time"
)

func TestOnlyTheDefaultLeaseIsShorterThanTheElectionTimeout(t *testing.T) {
	const ms = time.Millisecond
	for _, c := range []struct {
		args, environ   []string
		election, lease time.Duration
	}{
		{nil, nil, 300 * ms, 200 * ms},
		{nil, []string{"ELECTION_MS=20"}, 20 * ms, 20 * ms},
		{nil, []string{"ELECTION_MS=200"}, 200 * ms, 200 * ms},
		{nil, []string{"ELECTION_MS=300"}, 300 * ms, 300 * ms}, // as advised for a round trip of 200 ms
		{[]string{"--election-ms", "300"}, nil, 300 * ms, 300 * ms},
		{nil, []string{"cluster_election_timeout_ms=1200"}, 300 * ms, 300 * ms},
		{nil, []string{"ELECTION_MS=1000"}, time.Second, time.Second},
	} {
		s, _ := mustLoad(t, c.args, c.environ...)
		if s.Election != c.election || s.LeaderLease() != c.lease {
			t.Errorf("%q %q: timeout %v and lease %v, want %v and %v", c.args, c.environ, s.Election, s.LeaderLease(), c.election, c.lease)
		}
	}
}

func TestTheLeaseFollowsATimeoutThatAProgramSets(t *testing.T) {
	s, _ := mustLoad(t, nil)
	s.Election = time.Second
	if s.LeaderLease() != time.Second {
		t.Errorf("lease %v, want 1s", s.LeaderLease())
	}
	own := Settings{Election: 300 * time.Millisecond}
	if own.LeaderLease() != own.Election {
		t.Errorf("lease %v, want %v", own.LeaderLease(), own.Election)
	}
}
