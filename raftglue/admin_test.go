package raftglue

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// operator is the command line with a list of members, asked in their order.
func (w *world) operator(list []string) peers.Admin {
	var at []string
	for _, m := range list {
		peer, err := peers.PeerAddress(m, 1000)
		if err != nil {
			w.t.Fatal(err)
		}
		at = append(at, peer)
	}
	return peers.Admin{Peer: at[0], Others: at[1:], Token: peerToken, Network: w.net.Host("10.0.9.9")}
}

// Who replaces the first member of a list finds the cluster by the others: the first is dead, or, in the list as it shall
// be, not a member yet.
func TestTheFirstOfTheListIsNoMember(t *testing.T) {
	t.Parallel()
	for name, dead := range map[string]bool{"dead": true, "newcomer": false} { // order does not matter: each is a test of its own
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				w := newWorld(t, 3)
				defer w.stopAll()
				w.serve()
				list, to := w.members, "10.0.1.0:5225"
				w.members = slices.Clone(w.members)
				w.members[0] = to
				if old := w.procs[0]; dead {
					w.kill(0)
				} else {
					list = w.members
					defer old.kill(t)
				}
				w.start(0)
				began := time.Now()
				if err := w.operator(list).Replace(0, to); err != nil {
					t.Fatalf("replace: %v", err)
				}
				if took := time.Since(began); took > 15*time.Second {
					t.Errorf("the command took %v", took)
				}
				if s, err := w.operator(list).Members(); err != nil || len(s.Members) != 3 || s.Members[0].Client != to {
					t.Errorf("members: %+v, %v", s, err)
				}
			})
		})
	}
}

// Where nobody is part of a cluster, or nobody is there, that is said at once, with what to do.
func TestNobodyOfTheListIsAMember(t *testing.T) {
	t.Parallel()
	virtual(t, func(t *testing.T) {
		w := newWorld(t, 3)
		w.startAll()
		defer w.stopAll()
		w.kill(0)
		nobody := w.operator([]string{"10.0.2.0:5225", "10.0.2.1:5225"})
		for want, a := range map[string]peers.Admin{"ticketing init": w.operator(w.members), "peer unreachable": nobody} { // order does not matter: each is asked once
			began := time.Now()
			err := a.Remove(1)
			if err == nil || !strings.Contains(fmt.Sprint(err), want) || time.Since(began) > 15*time.Second {
				t.Errorf("remove: %v after %v, want %q at once", err, time.Since(began), want)
			}
		}
		if s, err := w.operator(w.members).Members(); err != nil || s.Formed {
			t.Errorf("members: %+v, %v", s, err)
		}
	})
}

// A command that names one member finishes through the others when that member dies at any point after its first response.
func TestTheOnlyNamedMemberDies(t *testing.T) {
	t.Parallel()
	for _, delay := range []time.Duration{10, 30, 60, 100, 150, 250} {
		delay *= time.Millisecond
		t.Run(delay.String(), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				w := newWorld(t, 3)
				defer w.stopAll()
				w.serve()
				old := w.led()
				slot := slices.Index(w.procs, old)
				operator := w.operator(w.members[slot : slot+1])
				const to = "10.0.1.0:5225"
				w.members = slices.Clone(w.members)
				w.members[slot] = to
				w.start(slot)
				began := time.Now()
				replaced := make(chan error, 1)
				// Ends when the command returns.
				go func() { replaced <- operator.Replace(slot, to) }()
				wait(delay)
				old.kill(t)
				if err := <-replaced; err != nil {
					t.Fatalf("replace: %v after %v", err, time.Since(began))
				}
				if took := time.Since(began); took > 15*time.Second {
					t.Errorf("the command took %v", took)
				}
				s, err := w.operator(w.members).Members()
				if err != nil || len(s.Members) != 3 || s.Members[slot].Client != to {
					t.Errorf("members: %+v, %v", s, err)
				}
			})
		})
	}
}
