package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/ticketing-go/ticketing/bench/daemon/fleet"
	"github.com/ticketing-go/ticketing/bench/internal/disk"
)

// disks are simulated disks of the model. They have no delay until slowDown, so that servers start quickly.
type disks struct{ mounted disk.Set }

// mount puts dir, which must not exist, on a new disk.
func (d *disks) mount(programs, dir string) error {
	return d.mounted.Add(filepath.Join(programs, "simdisk"), dir)
}

func (d *disks) slowDown() error {
	return d.mounted.Each(func(one *disk.Disk) error { return one.SetSpeed(disk.Speed{Latency: modelSlowdown * modelDiskWrite}) })
}

// close must follow the end of the servers.
func (d *disks) close() {
	if err := d.mounted.Each((*disk.Disk).Close); err != nil {
		fmt.Fprintln(os.Stderr, "checkout:", err)
	}
}

// separateLog returns a directory on a new disk for a database's log, or "" outside the model.
func (s *stage) separateLog(d *disks) (string, error) {
	if !s.separate {
		return "", nil
	}
	parent, err := os.MkdirTemp("", "ticketing-checkout")
	if err != nil {
		return "", err
	}
	s.stops = append(s.stops, func() {
		d.close()
		_ = os.RemoveAll(parent)
	})
	dir := filepath.Join(parent, "log")
	return dir, d.mount(s.programs, dir)
}

// separateNodes gives each node of the model a disk, and puts the network between the nodes: a
// relay takes the address at which the others expect a node.
func (s *stage) separateNodes(nodes *fleet.Fleet, d *disks) error {
	if !s.separate {
		return nil
	}
	behindRelay := func(n *fleet.Node) string { return strings.Replace(n.Peer, "127.0.0.1", "127.0.0.2", 1) }
	nodes.Own = func(n *fleet.Node) []string { return []string{"PEER_BIND=" + behindRelay(n)} }
	for _, n := range nodes.Nodes {
		if err := d.mount(s.programs, n.DataDir()); err != nil {
			return err
		}
		if _, err := s.network.routeFrom(n.Peer, behindRelay(n), new(atomic.Int64)); err != nil {
			return err
		}
	}
	return nil
}
