package slow

import (
	"errors"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
)

// leaderWithin is how long awaitLeader looks for a leader.
const leaderWithin = 15 * time.Second

// awaitLeader returns the member that leads. It waits, since a fault may have started an election.
func awaitLeader(c Cluster) (int, error) {
	for began := time.Now(); time.Since(began) < leaderWithin; time.Sleep(20 * time.Millisecond) {
		if member, found := c.FindLeader(); found {
			return member, nil
		}
	}
	return 0, errors.New("no member leads")
}

// KillLeader kills the member that leads, and waits for its end.
func KillLeader(c Cluster) error {
	leader, err := awaitLeader(c)
	if err == nil {
		c.KillMember(leader)
	}
	return err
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

// FindLeader implements Cluster.
func (f Fleet) FindLeader() (member int, found bool) {
	if n := f.Leader(); n != nil {
		return n.Slot, true
	}
	return 0, false
}

// KillMember implements Cluster.
func (f Fleet) KillMember(member int) { f.Members[member].Kill() }

// Signal implements Cluster.
func (f Fleet) Signal(member int, signal syscall.Signal) {
	_ = f.Members[member].Signal(signal) // Fleet.Ended reports a member that has ended
}
