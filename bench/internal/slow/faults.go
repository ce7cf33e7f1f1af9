// Package slow makes the disks, links, name server and processors of a cluster slow, as a cloud does.
package slow

import (
	"errors"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/internal/disk"
	"github.com/ticketing-go/ticketing/bench/internal/netlab"
)

// Cluster is the service on a Site.
type Cluster interface {
	// FindLeader returns the member that leads, if any does.
	FindLeader() (member int, found bool)
	// KillMember kills a member, and waits for its end.
	KillMember(member int)
	// Signal sends a signal to a member, unless it has ended. It may be called from any goroutine.
	Signal(member int, signal syscall.Signal)
}

// Fault is one way of being slow.
type Fault struct {
	Name   string // of its drill
	inject func(*Site, Cluster) error
}

// Faults are all faults.
var Faults = []*Fault{
	{"slow-freeze", freeze(5 * time.Second)},
	{"slow-stalls", stallTwice},
	{"slow-link-70", relay(netlab.Link{Delay: 35 * time.Millisecond}, exposure)},
	{"slow-link-100", relay(netlab.Link{Delay: 50 * time.Millisecond}, exposure)},
	{"slow-loss", losePackets},
	{"slow-loss-down", losePacketsWithoutAFollower},
	{"slow-sync", slowSync},
	{"slow-dns", nameServerDown},
	{"slow-cpu", throttleCPU},
}

// Named returns the fault of that name, or nil.
func Named(name string) *Fault {
	for _, f := range Faults {
		if f.Name == name {
			return f
		}
	}
	return nil
}

// Inject plays the fault, which takes some seconds. Frozen disks have thawed when it returns. Any other slowness lasts until
// Site.Heal, so that the caller can see whether the cluster works under it. A killed member is for the caller to restart.
func (f *Fault) Inject(s *Site, c Cluster) error { return f.inject(s, c) }

const (
	// exposure is how long a cluster must endure a slowness that comes without another event.
	exposure = 4 * time.Second
	// lossExposure is long enough for several moments in which every connection waits for a retransmission.
	lossExposure = 15 * time.Second
	// interlude is the time between two events of a fault.
	interlude = time.Second
)

func freeze(length time.Duration) func(*Site, Cluster) error {
	return func(s *Site, _ Cluster) error {
		err := s.disks.Each((*disk.Disk).Freeze)
		if s.WhileFrozen != nil && err == nil {
			err = s.WhileFrozen(length)
		} else {
			time.Sleep(length)
		}
		return errors.Join(err, s.disks.Each((*disk.Disk).Drain))
	}
}

func stallTwice(s *Site, c Cluster) error {
	stall := freeze(2 * time.Second)
	if err := stall(s, c); err != nil {
		return err
	}
	time.Sleep(2 * interlude) // enough to recover, so that the stalls do not count as one gap
	return stall(s, c)
}

func relay(link netlab.Link, length time.Duration) func(*Site, Cluster) error {
	return func(s *Site, _ Cluster) error {
		s.cure = func() error { return s.lab.SetLink(netlab.Link{}) }
		if err := s.lab.SetLink(link); err != nil {
			return err
		}
		time.Sleep(length)
		return nil
	}
}

var losePackets = relay(netlab.Link{Loss: 0.03}, lossExposure)

func losePacketsWithoutAFollower(s *Site, c Cluster) error {
	leader, err := awaitLeader(c)
	if err != nil {
		return err
	}
	c.KillMember((leader + 1) % s.members)
	return losePackets(s, c)
}

// slowSync delays the device's flushes. A sync takes one, or two if it commits the file system's journal.
func slowSync(s *Site, c Cluster) error {
	s.cure = func() error { return s.disks.Each((*disk.Disk).Drain) }
	err := s.disks.Each(func(d *disk.Disk) error { return d.SetSpeed(disk.Speed{Flush: 100 * time.Millisecond}) })
	if err != nil {
		return err
	}
	time.Sleep(interlude)
	return KillLeader(c)
}

func nameServerDown(s *Site, c Cluster) error {
	s.cure = func() error {
		s.names.down.Store(false)
		return nil
	}
	s.names.down.Store(true)
	time.Sleep(interlude)
	return KillLeader(c)
}

func throttleCPU(s *Site, c Cluster) error {
	end := throttle(c, s.members)
	s.cure = func() error {
		end()
		return nil
	}
	time.Sleep(exposure)
	return nil
}
