package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/ticketing-go/ticketing/bench/internal/disk"
	"github.com/ticketing-go/ticketing/bench/load"
)

const placeOfSlowDisk = "slow-disk: written by scripts/peers"

// slowSpeed is that of an ordinary cloud volume.
var slowSpeed = disk.Speed{Latency: 700 * time.Microsecond, BytesPerSecond: 125e6}

// slowDisks gives each node of a peer a simulated disk. Its zero value leaves the nodes on the machine's file system.
type slowDisks struct {
	simdisk string // the program
	mounted disk.Set
}

// slowDisksBeside uses the program that scripts/peers has put beside the server.
func slowDisksBeside(server string) slowDisks {
	return slowDisks{simdisk: filepath.Join(filepath.Dir(server), "simdisk")}
}

func (s *slowDisks) inUse() bool { return s.simdisk != "" }

// suffix ends the name of a durable peer on these disks.
func (s *slowDisks) suffix() string {
	if s.inUse() {
		return ", slow disks"
	}
	return ", fast disk"
}

// mount puts the directory dir, which must not exist, on a new disk.
func (s *slowDisks) mount(dir string) error {
	if !s.inUse() {
		return nil
	}
	if err := s.mounted.Add(s.simdisk, dir); err != nil {
		return err
	}
	return s.mounted[len(s.mounted)-1].SetSpeed(slowSpeed)
}

// nodeDir creates the empty data directory of a node in parent.
func (s *slowDisks) nodeDir(parent string, node int) (string, error) {
	dir := filepath.Join(parent, fmt.Sprint("n", node))
	if s.inUse() {
		return dir, s.mount(dir)
	}
	return dir, os.Mkdir(dir, 0o700)
}

func (s *slowDisks) close() {
	if err := s.mounted.Each((*disk.Disk).Close); err != nil {
		fmt.Fprintln(os.Stderr, "peers:", err)
	}
	s.mounted = nil
}

// onSlowDisks are three nodes of each service, and what the disk would allow at best. The last
// group shares the machine's own disk, because a fast sync changes who is ahead.
func onSlowDisks(server, programs string) []peer {
	disks := slowDisksBeside(server)
	cluster := ours{bin: server, nodes: 3, durable: true, disks: disks}
	return []peer{
		&cluster, &syncLimit{disks: disks}, &etcd{programs: programs, nodes: 3, disks: disks},
		newReplicatedRedis(programs, disks), newReplicatedPostgres(programs, disks), &httpLocks{cluster},
		&ours{bin: server, nodes: 3, durable: true}, newReplicatedRedis(programs, slowDisks{}), newReplicatedPostgres(programs, slowDisks{}),
	}
}

// commitBound keeps the measures whose rate depends on the latency of a commit.
func commitBound(all []measure) []measure {
	names := []string{"pairs/s, 64 × 1", "pairs/s, 1 × 1", "handoffs/s, 64 waiters"}
	return slices.DeleteFunc(all, func(m measure) bool { return !slices.Contains(names, m.name) })
}

// syncLimit is no service. It overwrites a block and syncs it, one at a time, and reports the rates of a service that needed nothing
// else: one sync for a handoff, and two for a pair of every client.
type syncLimit struct {
	disks slowDisks
	file  *os.File
}

func (s *syncLimit) name() string    { return "Limit of one sync" }
func (s *syncLimit) version() string { return "this tree" }
func (s *syncLimit) how() string {
	return "a synchronous write of one block per commit, without a server"
}

func (s *syncLimit) start(_ context.Context, dir string) (err error) {
	dir = filepath.Join(dir, "disk")
	if err := s.disks.mount(dir); err != nil {
		return err
	}
	s.file, err = os.OpenFile(filepath.Join(dir, "block"), os.O_CREATE|os.O_WRONLY|syscall.O_DSYNC, 0o600)
	if err != nil {
		return err
	}
	return s.sync() // allocates the block
}

func (s *syncLimit) stop() {
	if s.file != nil {
		_ = s.file.Close()
	}
	s.disks.close()
}

func (s *syncLimit) sync() error {
	_, err := s.file.WriteAt([]byte("commit"), 0)
	return err
}

func (s *syncLimit) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	return s.measure(float64(conns*depth)/2, 1, d)
}

func (s *syncLimit) handOvers(waiters int, d time.Duration) (load.Result, error) {
	return s.measure(1, waiters, d)
}

// measure syncs for d. An acquire is taken to wait for syncsPerWait consecutive syncs.
func (s *syncLimit) measure(grantsPerSync float64, syncsPerWait int, d time.Duration) (load.Result, error) {
	r := load.Result{AcquireTimes: load.NewHistogram(), GrantsBefore: load.NewHistogram()}
	ended := []time.Time{time.Now()}
	for time.Since(ended[0]) < d {
		if err := s.sync(); err != nil {
			return r, err
		}
		ended = append(ended, time.Now())
		if first := len(ended) - 1 - syncsPerWait; first >= 0 {
			load.Note(r.AcquireTimes, time.Since(ended[first]))
		}
	}
	grants := grantsPerSync * float64(len(ended)-1)
	r.Grants = uint64(grants)
	r.GrantsPerSecond = grants / time.Since(ended[0]).Seconds()
	return r, nil
}
