package slow

import (
	"errors"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/fleet"
)

// leaderWithin is how long AwaitLeader looks for a leader.
const leaderWithin = 15 * time.Second

// ErrNoLeader means that the cluster had no leader to kill.
var ErrNoLeader = errors.New("no member leads")

// AwaitLeader calls find until it returns a member, since a fault may have started an election.
func AwaitLeader(find func() (member int, found bool)) (int, error) {
	for began := time.Now(); time.Since(began) < leaderWithin; time.Sleep(20 * time.Millisecond) {
		if member, found := find(); found {
			return member, nil
		}
	}
	return 0, ErrNoLeader
}

// Fleet is a cluster of Ticketing as a Cluster. It needs an ADMIN_TOKEN, to find the leader. Start no node between Fault.Inject and
// Site.Heal.
type Fleet struct{ *fleet.Fleet }

// Leader returns the member that leads, or the standalone node. It returns nil if there is none.
func (f Fleet) Leader() *fleet.Node {
	if len(f.Nodes) == 1 {
		return f.Nodes[0]
	}
	return f.Fleet.Leader()
}

// KillLeader implements Cluster.
func (f Fleet) KillLeader() error {
	leader, err := AwaitLeader(func() (int, bool) {
		if n := f.Leader(); n != nil {
			return n.Slot, true
		}
		return 0, false
	})
	if err != nil {
		return err
	}
	f.Members[leader].Kill()
	return nil
}

// Signal implements Cluster.
func (f Fleet) Signal(member int, signal syscall.Signal) {
	_ = f.Members[member].Signal(signal) // Fleet.Ended reports a member that has ended
}
